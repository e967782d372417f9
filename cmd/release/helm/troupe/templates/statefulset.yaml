{{- $external := .Values.externalAccess }}
{{- $ports := include "troupe.ports" . | fromJson }}
{{- if eq (include "troupe.given" (list . "probe.listener") | lower) "off" }}
{{- fail "probe.listener=off would let every probe of Kubernetes fail: remove it" }}
{{- end }}
{{- if and $external.enabled (eq $external.type "NodePort") (gt (int .Values.replicaCount) 10) }}
{{- fail "externalAccess.type=NodePort supports ten brokers: set LoadBalancer for more" }}
{{- end }}
{{- /* The check of the settings has no data, so it cannot see that a volume belongs to another broker. */}}
{{- if and (gt (int .Values.replicaCount) 1) (include "troupe.given" (list . "broker.id" "node.id") | regexMatch `^\d+$`) }}
{{- fail "node.id or broker.id gives all brokers the same id: remove it" }}
{{- end }}
{{- /* A mistake such as tls.enabled=true must not start open brokers. */}}
{{- range $name, $known := dict "tls" (list "existingSecret" "clientAuth") "auth" (list "existingSecret" "user") "interBroker" (list "existingSecret" "gossipSecret") }}
{{- range $key, $_ := index $.Values $name }}
{{- if not (has $key $known) }}
{{- fail (printf "%s.%s is not a value of this chart: %s has %s" $name $key $name (join " and " $known)) }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "troupe.fullname" . }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "troupe.fullname" . }}-headless
  # Brokers of a new cluster wait for each other, so all must start at once. Updates restart one broker after the other.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "troupe.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "troupe.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/config: {{ include "troupe.properties" . | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "troupe.serviceAccount" . }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "troupe.selector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      {{- include "troupe.pod" . | trim | nindent 6 }}
      containers:
        - name: troupe
          {{- include "troupe.container" . | trim | nindent 10 }}
          args: [broker, --config, /etc/troupe/server.properties]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            {{- include "troupe.env" . | trim | nindent 12 }}
          ports:
            - {name: kafka, containerPort: {{ $ports.kafka }}}
            - {name: external, containerPort: 9094}
            - {name: cluster, containerPort: {{ $ports.cluster }}}
            - {name: gossip, containerPort: {{ $ports.cluster }}, protocol: UDP}
            - {name: admin, containerPort: {{ $ports.admin }}}
            - {name: probe, containerPort: {{ $ports.probe }}}
            {{- with $ports.registry }}
            - {name: registry, containerPort: {{ . }}}
            {{- end }}
          # A broker that waits for the others is alive, but not ready.
          livenessProbe:
            httpGet: {path: /healthz, port: probe}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Updates and the disruption budget stop the next broker only when this one is ready. So a pod is ready only after its
          # replicas have caught up, and caches of the DNS have its new address.
          readinessProbe:
            httpGet: {path: /insyncz, port: probe}
            periodSeconds: 5
            timeoutSeconds: 3
          resources: {{- toYaml .Values.resources | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: {{ include "troupe.fullname" . }}}
        {{- include "troupe.volumes" . | trim | nindent 8 }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}

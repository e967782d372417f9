{{- $external := .Values.externalAccess }}
{{- $ports := include "troupe.ports" . | fromJson }}
{{- $secrets := include "troupe.secrets" . | fromJson }}
{{- if eq (include "troupe.given" (list . "probe.listener") | lower) "off" }}
{{- fail "probe.listener=off would let every probe of Kubernetes fail: remove it" }}
{{- end }}
{{- if and $external.enabled (eq $external.type "NodePort") (gt (int .Values.replicaCount) 10) }}
{{- fail "externalAccess.type=NodePort supports ten brokers: set LoadBalancer for more" }}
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
      automountServiceAccountToken: false
      # Otherwise, Kubernetes sets variables for each service, such as TROUPE_0_EXTERNAL_PORT. The broker would take them for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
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
      securityContext:
        {{- if .Values.podSecurityContext }}
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
        {{- else }}
        runAsNonRoot: true
        {{- /* OpenShift assigns these ids, and refuses a pod that asks for others. */}}
        {{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
        {{- end }}
      containers:
        - name: troupe
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default (replace "+" "_" .Chart.AppVersion) }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [broker, --config, /etc/troupe/server.properties]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            # Records stay in /data, even if another volume is mounted where Kafka's images keep theirs.
            - {name: TROUPE_IMAGE_ROOT, value: ""}
            {{- range $name, $value := include "troupe.variables" . | fromJson }}
            - {name: {{ $name }}, value: {{ quote $value }}}
            {{- end }}
            {{- with .Values.extraEnvVars }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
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
          # replicas have caught up.
          readinessProbe:
            httpGet: {path: /insyncz, port: probe}
            periodSeconds: 5
            timeoutSeconds: 3
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/troupe}
            - {name: troupe-run, mountPath: /run/troupe}
            {{- range $directory, $_ := $secrets }}
            - {name: troupe-{{ $directory }}, mountPath: /run/secrets/troupe/{{ $directory }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ include "troupe.fullname" . }}}
        - name: troupe-run
          emptyDir: {}
        {{- range $directory, $secret := $secrets }}
        - name: troupe-{{ $directory }}
          secret: {secretName: {{ quote $secret }}}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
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

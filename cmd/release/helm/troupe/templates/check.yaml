{{- /*
All brokers read one ConfigMap. With a wrong setting in it, each broker that restarts would stay down. So the new image first checks the
new settings, in a pod with the variables and the secrets of a broker. A rollback needs the check too: Helm keeps a refused upgrade as
a revision.
*/ -}}
{{- if and (ne (toString .Values.checkSettings) "false") (not (include "troupe.olderImage" .)) }}
{{- $name := printf "%s-check" (include "troupe.fullname" .) }}
{{- /* A parent chart may create the secrets and volumes, so they may not exist before the installation. */}}
{{- $needsObjects := or (include "troupe.secrets" . | fromJson) .Values.extraVolumes .Values.extraEnvVars .Values.imagePullSecrets .Values.serviceAccount.name .Values.priorityClassName }}
{{- $hooks := printf "%s-install,pre-upgrade,pre-rollback" (empty $needsObjects | ternary "pre" "post") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{- include "troupe.files" . | trim | nindent 2 }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  # The services and the disruption budget must not select this pod. A sidecar would keep it from ending.
  labels: {{- merge (dict "app.kubernetes.io/name" "troupe-check" "sidecar.istio.io/inject" "false") (include "troupe.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    linkerd.io/inject: disabled
    helm.sh/hook: {{ $hooks }}
    # A failed pod remains, because Helm shows its log only from version 3.18 on.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  restartPolicy: Never
  {{- if not .Values.serviceAccount.create }}
  serviceAccountName: {{ include "troupe.serviceAccount" . }}
  {{- end }}
  {{- include "troupe.pod" . | trim | nindent 2 }}
  affinity:
    {{- with (.Values.affinity).nodeAffinity }}
    nodeAffinity: {{- toYaml . | nindent 6 }}
    {{- end }}
    # A volume in extraVolumes may be limited to the machine of a broker.
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "troupe.selector" . | nindent 16 }}
  containers:
    - name: check
      {{- include "troupe.container" . | trim | nindent 6 }}
      args: [broker, --config, /etc/troupe/server.properties, --check, --log-level, warn]
      env:
        - {name: POD_NAME, value: {{ include "troupe.fullname" . }}-0}
        - {name: POD_INDEX, value: "0"}
        {{- include "troupe.env" . | trim | nindent 8 }}
      # The machines may have no room for the requests of one more broker.
      resources:
        requests: {cpu: 100m, memory: 128Mi}
        limits: {cpu: 500m, memory: 256Mi}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    - name: data
      emptyDir: {}
    {{- include "troupe.volumes" . | trim | nindent 4 }}
{{- end }}

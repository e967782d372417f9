{{- /*
The templates in this file turn values into settings of the brokers. A broker takes each setting from the first of these sources:

  extraEnvVars                       variables of the user
  config                             server.properties, or a variable if the value differs between pods
  the other values, and the chart    variables TROUPE_DEFAULT_KEY
*/ -}}

{{- /* A single value as text. Helm reads each number as a float, and would print 10737418240 as 1.073741824e+10. */ -}}
{{- define "troupe.text" -}}
{{- if not (kindIs "float64" .value) -}}
{{- .value -}}
{{- else if eq .value 9223372036854775807.0 -}}
9223372036854775807
{{- else if gt .value 9007199254740992.0 -}}
{{- fail (printf "config.%s: Helm loses digits of so large a number: put it in quotes" .key) -}}
{{- else -}}
{{- toJson .value -}}
{{- end -}}
{{- end -}}

{{- /* Adds .values to the dictionary .into. The keys of nested maps are joined by dots. */ -}}
{{- define "troupe.flatten" -}}
{{- range $name, $value := .values -}}
  {{- $key := print $.prefix $name -}}
  {{- if kindIs "map" $value -}}
    {{- include "troupe.flatten" (dict "values" $value "prefix" (print $key ".") "into" $.into) -}}
  {{- else if not (kindIs "invalid" $value) -}}
    {{- $texts := list -}}
    {{- range kindIs "slice" $value | ternary $value (list $value) -}}
      {{- $texts = append $texts (include "troupe.text" (dict "key" $key "value" .) | trim) -}}
    {{- end -}}
    {{- $_ := set $.into $key (join (eq $key "super.users" | ternary ";" ",") $texts) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- /*
The value "config" as JSON, with three dictionaries of texts:

  file      settings that are the same for all pods
  perPod    settings with a variable of the pod, which Kubernetes expands only in other variables
  ignored   addresses that would lead to one broker instead of each. An upgrade must not stop a running cluster, so it only warns
*/ -}}
{{- define "troupe.config" -}}
{{- $all := dict -}}
{{- include "troupe.flatten" (dict "values" .Values.config "prefix" "" "into" $all) -}}
{{- $config := dict "file" dict "perPod" dict "ignored" dict -}}
{{- range $key, $value := $all -}}
  {{- $address := has $key (list "advertised.listeners" "advertise" "cluster.advertise" "cluster-advertise") -}}
  {{- if regexMatch `\$\((POD_NAME|POD_INDEX|HOST_IP)\)` $value -}}
    {{- $_ := set $config.perPod $key $value -}}
  {{- else if not (and $address $value (not (contains "${" $value)) (gt (int $.Values.replicaCount) 1)) -}}
    {{- $_ := set $config.file $key $value -}}
  {{- else if $.Release.IsUpgrade -}}
    {{- $_ := set $config.ignored $key $value -}}
  {{- else -}}
    {{- fail (printf "config.%s gives all brokers the same address: remove it, or use $(POD_NAME) or $(POD_INDEX) in it" $key) -}}
  {{- end -}}
{{- end -}}
{{- toJson $config -}}
{{- end -}}

{{- /* The lines of server.properties from the value "config". A backslash has the same meaning as in that file. */ -}}
{{- define "troupe.properties" -}}
{{- range $key, $value := (include "troupe.config" . | fromJson).file }}
{{- $joined := regexReplaceAll `(^|[^\\])((?:\\\\)*)\\(?:\r?\n[ \t]*|$)` $value "${1}${2}" }}
{{ $key }}={{ $joined | replace "\r" `\r` | replace "\n" `\n` }}
{{- end }}
{{- end -}}

{{- /* The name of the variable for a key, without a prefix. */ -}}
{{- define "troupe.variable" -}}
{{- regexReplaceAll `[.-]` . "_" | upper -}}
{{- end -}}

{{- /* The user's value of a setting, or "". The argument is a list: the root, and the names of the setting. */ -}}
{{- define "troupe.given" -}}
{{- $root := first . -}}
{{- $config := include "troupe.config" $root | fromJson -}}
{{- $given := "" -}}
{{- range $key := rest . -}}
  {{- $given = get $config.file $key | default (get $config.perPod $key) | default $given -}}
{{- end -}}
{{- range $prefix := list "KAFKA_CFG_" "KAFKA_" "TROUPE_" -}}
  {{- range $key := rest $ -}}
    {{- range $root.Values.extraEnvVars -}}
      {{- if eq .name (print $prefix (include "troupe.variable" $key)) -}}
        {{- $given = .value | default $given -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $given -}}
{{- end -}}

{{- /* The protocol of the chart's listeners. */ -}}
{{- define "troupe.protocol" -}}
{{- if (.Values.auth).existingSecret }}SASL_{{ end }}{{ if (.Values.tls).existingSecret }}SSL{{ else }}PLAINTEXT{{ end -}}
{{- end -}}

{{- /* The chart's address of the admin port. */ -}}
{{- define "troupe.admin" -}}
{{- if and (.Values.tls).existingSecret (ne (toString (.Values.console).tls) "false") }}https://{{ end }}0.0.0.0:9644
{{- end -}}

{{- /* The address of the schema registry, or nothing. */ -}}
{{- define "troupe.registry" -}}
{{- with include "troupe.given" (list . "schema.registry.listen") -}}
  {{- lower . -}}
{{- else -}}
  {{- if (.Values.schemaRegistry).enabled }}{{ if (.Values.tls).existingSecret }}https://{{ end }}0.0.0.0:8081{{ end -}}
{{- end -}}
{{- end -}}

{{- /* The ports of a pod as JSON. They follow the user's settings, so that services and probes reach the broker. */ -}}
{{- define "troupe.ports" -}}
{{- $ports := dict -}}
{{- range $name, $default := dict "cluster" "7946" "admin" "9644" "probe" "9645" -}}
  {{- $given := include "troupe.given" (list $ $name (print $name ".listener")) -}}
  {{- $_ := set $ports $name (regexFind `:\d+/*$` $given | trimAll ":/" | default $default) -}}
{{- end -}}
{{- $_ := set $ports "registry" (include "troupe.registry" . | regexFind `:\d+/*$` | trimAll ":/") -}}
{{- $controllers := include "troupe.given" (list . "controller.listener.names") | upper | nospace | splitList "," -}}
{{- $listeners := include "troupe.given" (list . "listen" "listeners") -}}
{{- $advertised := include "troupe.given" (list . "advertise" "advertised.listeners") -}}
{{- if and (not $listeners) (contains "://" $advertised) (not (contains (print "," (include "troupe.protocol" .) "://") (print "," $advertised | upper | nospace))) -}}
  {{- $listeners = regexReplaceAll `://[^,]*:` $advertised "://:" -}}{{- /* The broker listens on the advertised ports. */ -}}
{{- end -}}
{{- $open := list -}}
{{- $names := dict -}}
{{- range $listeners | nospace | splitList "," -}}
  {{- $local := regexMatch `(^|/)(localhost|127\.[0-9.]+|\[::1\]):` . -}}
  {{- $port := regexFind `:\d+/*$` . | trimAll ":/" -}}
  {{- if and $port (not $local) (not (has (splitList "://" . | first | upper) $controllers)) -}}
    {{- $open = append $open $port -}}
    {{- $_ := set $names $port (regexFind `^.*://` . | trimSuffix "://" | upper) -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $ports "kafka" (has "9092" $open | ternary "9092" (without $open "9094" | first | default (first $open) | default "9092")) -}}
{{- $_ := set $ports "kafkaListener" (get $names $ports.kafka | default (include "troupe.protocol" .)) -}}
{{- $_ := set $ports "ownListeners" (values $names | sortAlpha) -}}
{{- $_ := set $ports "lacksExternal" (and (not (empty $listeners)) (not (has "9094" $open))) -}}
{{- toJson $ports -}}
{{- end -}}

{{- /* The chart's defaults as JSON, by key. */ -}}
{{- define "troupe.defaults" -}}
{{- $ports := include "troupe.ports" . | fromJson -}}
{{- $protocol := include "troupe.protocol" . -}}
{{- $pod := printf "$(POD_NAME).%s" (include "troupe.domain" .) -}}
{{- $listeners := printf "%s://0.0.0.0:9092" $protocol -}}
{{- $advertised := printf "%s://%s:9092" $protocol $pod -}}
{{- with .Values.externalAccess -}}
  {{- if .enabled -}}
    {{- $port := ternary (printf "%v$(POD_INDEX)" .nodePortPrefix) "9094" (eq .type "NodePort") -}}
    {{- /* An IPv6 address needs brackets. The broker accepts them around an IPv4 address, too. */ -}}
    {{- $host := regexMatch `^(\$\(HOST_IP\)|[^\[]*:.*)$` .host | ternary (printf "[%s]" .host) .host -}}
    {{- $listeners = printf "%s,%s_EXTERNAL://0.0.0.0:9094" $listeners $protocol -}}
    {{- $advertised = printf "%s,%s_EXTERNAL://%s:%s" $advertised $protocol $host $port -}}
  {{- end -}}
{{- end -}}
{{- $defaults := dict
  "listeners" $listeners
  "advertised.listeners" $advertised
  "admin.listener" (include "troupe.admin" .)
  "probe.listener" "0.0.0.0:9645"
  "cluster.listener" "0.0.0.0:7946"
  "cluster.advertise" (printf "%s:%s" $pod $ports.cluster)
  "cluster.rejoin.marker" "/run/troupe/registered" -}}
{{- if (.Values.tls).existingSecret -}}
  {{- $_ := set $defaults "ssl.keystore.location" "/run/secrets/troupe/tls/tls.crt,/run/secrets/troupe/tls/tls.key" -}}
{{- end -}}
{{- if ne ((.Values.tls).clientAuth | default "none") "none" -}}
  {{- $_ := required "tls.clientAuth needs tls.existingSecret" .Values.tls.existingSecret -}}
  {{- $_ := set $defaults "ssl.client.auth" .Values.tls.clientAuth -}}
  {{- $_ := set $defaults "ssl.truststore.location" "/run/secrets/troupe/tls/ca.crt" -}}
  {{- /* Kafka ignores the general key for a listener with logins. So the broker warns unless the listener has the key, too. */ -}}
  {{- $overridden := or (include "troupe.given" (list . "ssl.client.auth")) (toJson .Values.extraEnvVars | contains "SSL_CLIENT_AUTH") -}}
  {{- range $ports.ownListeners | default (regexReplaceAll `://[^,]*` $listeners "" | splitList ",") -}}
    {{- $name := . | default $protocol -}}
    {{- if and (not $overridden) (has $name (list "SASL_SSL" "SASL_SSL_EXTERNAL")) -}}
      {{- $_ := set $defaults (printf "listener.name.%s.ssl.client.auth" (lower $name)) $.Values.tls.clientAuth -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if (.Values.auth).existingSecret -}}
  {{- $_ := set $defaults "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256" -}}
  {{- $_ := set $defaults "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
  {{- $_ := set $defaults "first.user" (.Values.auth.user | default "admin") -}}
  {{- $_ := set $defaults "first.user.password.file" "/run/secrets/troupe/auth/password" -}}
{{- end -}}
{{- if (.Values.interBroker).existingSecret -}}
  {{- $_ := set $defaults "cluster.tls.cert" "/run/secrets/troupe/cluster/tls.crt" -}}
  {{- $_ := set $defaults "cluster.tls.key" "/run/secrets/troupe/cluster/tls.key" -}}
  {{- $_ := set $defaults "cluster.tls.ca" "/run/secrets/troupe/cluster/ca.crt" -}}
{{- end -}}
{{- if (.Values.interBroker).gossipSecret -}}
  {{- $_ := set $defaults "cluster.key.file" "/run/secrets/troupe/gossip/keys" -}}
{{- end -}}
{{- with (.Values.console).allowedHosts -}}
  {{- $name := include "troupe.fullname" $ -}}
  {{- $inNamespace := printf "%s.%s" $name $.Release.Namespace -}}
  {{- $_ := set $defaults "admin.allowed.hosts" (printf "%s,%s,%s,%s.svc,%s" (join "," .) $name $inNamespace $inNamespace (include "troupe.service" $)) -}}
{{- end -}}
{{- if (.Values.schemaRegistry).enabled -}}
  {{- $address := include "troupe.registry" . -}}
  {{- $_ := set $defaults "schema.registry.listen" $address -}}
  {{- $decided := include "troupe.given" (list . "schema.registry.login" "schema.registry.login.cleartext") -}}
  {{- if and (.Values.auth).existingSecret (not (hasPrefix "https://" $address)) (not $decided) -}}
    {{- fail "schemaRegistry with auth needs tls.existingSecret, or schema.registry.login.cleartext=true in config" -}}
  {{- end -}}
{{- end -}}
{{- if (.Values.metrics).login -}}
  {{- $_ := set $defaults "admin.monitoring.login" "true" -}}
{{- end -}}
{{- toJson $defaults -}}
{{- end -}}

{{- /* The variables with settings as JSON, by name. It leaves out those that would hide a variable in extraEnvVars. */ -}}
{{- define "troupe.variables" -}}
{{- $variables := dict "TROUPE_COMMAND_CONFIG" "/etc/troupe/client.properties" -}}
{{- range $key, $value := include "troupe.defaults" . | fromJson -}}
  {{- $_ := set $variables (print "TROUPE_DEFAULT_" (include "troupe.variable" $key)) $value -}}
{{- end -}}
{{- range $key, $value := (include "troupe.config" . | fromJson).perPod -}}
  {{- $_ := set $variables (print "TROUPE_" (include "troupe.variable" $key)) $value -}}
{{- end -}}
{{- range .Values.extraEnvVars -}}
  {{- $_ := unset $variables (regexReplaceAll `^KAFKA_(CFG_)?` .name "TROUPE_") -}}
{{- end -}}
{{- toJson $variables -}}
{{- end -}}

{{- /* The names of the secrets as JSON, by their directories in /run/secrets/troupe. */ -}}
{{- define "troupe.secrets" -}}
{{- $secrets := dict -}}
{{- with (.Values.tls).existingSecret }}{{ $_ := set $secrets "tls" . }}{{ end -}}
{{- with (.Values.auth).existingSecret }}{{ $_ := set $secrets "auth" . }}{{ end -}}
{{- with (.Values.interBroker).existingSecret }}{{ $_ := set $secrets "cluster" . }}{{ end -}}
{{- with (.Values.interBroker).gossipSecret }}{{ $_ := set $secrets "gossip" . }}{{ end -}}
{{- toJson $secrets -}}
{{- end -}}

{{- /* The settings with which the command troupe connects inside of a pod. It finds the address by itself. They name only the paths of secrets. */ -}}
{{- define "troupe.client" -}}
{{- $ports := include "troupe.ports" . | fromJson }}
{{- $protocol := regexFind `^(SASL_)?(SSL|PLAINTEXT)` $ports.kafkaListener | default "PLAINTEXT" }}
{{- range include "troupe.given" (list . "listener.security.protocol.map") | upper | nospace | splitList "," | reverse }}
  {{- if hasPrefix (print $ports.kafkaListener ":") . }}{{ $protocol = splitList ":" . | last }}{{ end }}
{{- end }}
security.protocol={{ $protocol }}
{{- if and (hasSuffix "SSL" $protocol) (.Values.tls).existingSecret }}
ssl.truststore.location=/run/secrets/troupe/tls/ca.crt
{{- if eq (toString .Values.tls.clientAuth) "required" }}
ssl.keystore.location=/run/secrets/troupe/tls/tls.crt,/run/secrets/troupe/tls/tls.key
{{- end }}
{{- end }}
{{- if and (hasPrefix "SASL" $protocol) (.Values.auth).existingSecret }}
sasl.username={{ .Values.auth.user | default "admin" }}
sasl.password.file=/run/secrets/troupe/auth/password
{{- end }}
{{- end -}}

{{- /* The files in /etc/troupe, as the data of a ConfigMap. */ -}}
{{- define "troupe.files" }}
# The first line changes with replicaCount. It is not part of the pods' template, so that scaling restarts no broker. A later line
# with the same key wins.
server.properties: |
  cluster.join={{ include "troupe.join" . }}
  {{- include "troupe.properties" . | trim | nindent 2 }}
client.properties: |
  {{- include "troupe.client" . | trim | nindent 2 }}
{{- end }}

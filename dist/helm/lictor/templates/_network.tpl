{{/* Servers and agents outside Kubernetes. */}}

{{/* lictor.external is not empty if the chart runs no servers. */}}
{{- define "lictor.external" }}{{ if (.Values.externalServers).enabled }}true{{ end }}{{ end }}

{{/* lictor.onHost takes an agent's values. It is not empty if the agent advertises its node's address. */}}
{{- define "lictor.onHost" }}{{ if has .network (list "hostPort" "hostNetwork") }}true{{ end }}{{ end }}

{{/* lictor.advertise takes an agent's values, and returns its flag. */}}
{{- define "lictor.advertise" }}"-advertise=$({{ if include "lictor.onHost" . }}HOST_IP{{ else }}POD_IP{{ end }})"{{ end }}

{{/* lictor.hostPort continues the map of a container's port. It takes an agent's values and the port. */}}
{{- define "lictor.hostPort" }}{{ if include "lictor.onHost" (first .) }}, hostPort: {{ last . }}{{ end }}{{ end }}

{{/* lictor.clientGossipPort differs from the servers' port if both are ports of the node. */}}
{{- define "lictor.clientGossipPort" }}
{{- if and (include "lictor.onHost" .Values.client) (include "lictor.onHost" .Values.server) }}8311{{ else }}8301{{ end }}
{{- end }}

{{- /* The client agents' user ID, or nothing if the platform chooses it. */}}
{{- define "lictor.clientUser" }}
{{- $podUser := dig "podSecurityContext" "runAsUser" (include "lictor.userID" .) .Values.client }}
{{- $user := dig "containerSecurityContext" "runAsUser" $podUser .Values.client }}
{{- /* Kubernetes treats null as unset, but int64 would turn it into root's ID. */}}
{{- if kindIs "invalid" $user }}{{ $user = $podUser }}{{ end }}
{{- if and (not (kindIs "invalid" $user)) (toString $user) }}{{ int64 $user }}{{ end }}
{{- end }}

{{- define "lictor.clientConfig" }}
{{- $config := include "lictor.agentConfig" . | fromYaml }}
{{- if and (eq (toString .Values.client.dataHostPath) "auto") (include "lictor.clientUser" .) }}
{{- /* The directory outlasts an uninstallation, and a stored keyring would override the next cluster's gossip key. */}}
{{- $_ := set $config "disable_keyring_file" true }}
{{- end }}
{{- if include "lictor.external" . }}
{{- $_ := set $config "retry_join" .Values.externalServers.join }}
{{- if .Values.externalServers.autoEncrypt }}
{{- $_ := set $config "auto_encrypt" (dict "tls" true) }}
{{- $_ := set $config.tls "defaults" (pick $config.tls.defaults "ca_file") }}
{{- $_ := unset $config.tls.internal_rpc "verify_incoming" }}
{{- end }}
{{- else if ne (include "lictor.clientGossipPort" .) "8301" }}
{{- $_ := set $config "ports" (merge (dict "serf_lan" (include "lictor.clientGossipPort" . | int)) ($config.ports | default dict)) }}
{{- $servers := list }}{{ range $config.retry_join }}{{ $servers = append $servers (print . ":8301") }}{{ end }}
{{- $_ := set $config "retry_join" $servers }}
{{- end }}
{{- toJson $config }}
{{- end }}

{{/* lictor.externalSyncEnv returns the variables with which the sync reaches external servers. */}}
{{- define "lictor.externalSyncEnv" }}
{{- $external := .Values.externalServers -}}
- {name: CONSUL_HTTP_ADDR, value: "{{ include "lictor.scheme" . }}://{{ $external.host }}:{{ $external.port | default (include "lictor.port" .) }}"}
{{- if $external.syncTokenSecret }}
- {name: CONSUL_HTTP_TOKEN_FILE, value: /consul/token/token}
{{- end }}
{{- if $external.caSecret }}
- {name: CONSUL_CACERT, value: /consul/tls/ca.crt}
{{- end }}
{{- with $external.tlsServerName }}
- {name: CONSUL_TLS_SERVER_NAME, value: {{ quote . }}}
{{- end }}
{{- end }}

{{/* lictor.externalVolume takes the name of a volume, that of a Secret, and a key. Without a Secret the volume is empty. */}}
{{- define "lictor.externalVolume" -}}
- name: {{ first . }}
  {{- with index . 1 }}
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    items: [{key: {{ last $ }}, path: {{ last $ }}}]
  {{- else }}
  emptyDir: {}
  {{- end }}
{{- end }}

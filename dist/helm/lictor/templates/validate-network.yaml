{{- $v := .Values }}{{ $external := $v.externalServers | default dict }}
{{- if $external.enabled }}
{{- if not (or $v.sync.enabled $v.client.enabled) }}
{{- fail "with externalServers the chart runs no servers: set sync.enabled or client.enabled" }}
{{- end }}
{{- if or $v.secrets.existingSecret $v.tls.existingSecret (include "lictor.onHost" $v.server) ($v.ui.ingress).enabled }}
{{- fail "secrets, tls.existingSecret, server.network and ui.ingress are for the chart's servers, and cannot be combined with externalServers" }}
{{- end }}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace (include "lictor.name" .) }}
{{- fail "externalServers would delete the servers of this release: install another release, or delete their StatefulSet first" }}
{{- end }}
{{- if and (not $v.tls.enabled) (or $external.caSecret $external.tlsServerName $external.autoEncrypt) }}
{{- fail "externalServers.caSecret, tlsServerName and autoEncrypt need tls.enabled" }}
{{- end }}
{{- if and $v.sync.enabled (not $external.host) }}
{{- fail "the sync needs externalServers.host" }}
{{- end }}
{{- if $v.client.enabled }}
{{- if not $external.join }}
{{- fail "client agents need externalServers.join" }}
{{- end }}
{{- if and $v.tls.enabled (eq (empty $external.autoEncrypt) (empty $v.tls.existingClientSecret)) }}
{{- fail "client agents need one source of certificates: set either externalServers.autoEncrypt or tls.existingClientSecret, or tls.enabled=false" }}
{{- end }}
{{- if and $external.autoEncrypt (not $external.caSecret) }}
{{- fail "externalServers.autoEncrypt needs externalServers.caSecret" }}
{{- end }}
{{- end }}
{{- else if or $external.host $external.join }}
{{- fail "externalServers.host and externalServers.join need externalServers.enabled" }}
{{- end }}
{{- if and $v.client.enabled (eq (toString $v.server.network) "hostNetwork") (not (or $v.client.nodeSelector $v.client.affinity)) }}
{{- fail "servers on the host network take the client agents' HTTP port: use server.network=hostPort, or separate them with client.nodeSelector" }}
{{- end }}
{{- range $component := list "server" "client" "sync" "controller" }}
{{- $account := (get $v $component).serviceAccount | default dict }}
{{- if and $account.annotations (not (dig "create" (has $component (list "sync" "controller")) $account)) }}
{{- fail (printf "%s.serviceAccount.annotations needs %[1]s.serviceAccount.create" $component) }}
{{- end }}
{{- end }}

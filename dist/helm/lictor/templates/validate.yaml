{{- /* Rules that the schema cannot express, or only with an obscure message. */ -}}
{{- $v := .Values }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" (include "lictor.name" $)) }}
{{- fail "the release name, or fullnameOverride, must start with a letter, and have at most 40 lower-case letters, digits and hyphens" }}
{{- end }}
{{- if $v.secrets.configSecret }}
{{- fail "secrets.configSecret is no longer supported: put the gossip key, a management token and a recovery token in secrets.existingSecret" }}
{{- end }}
{{- if and $v.client.enabled (not (include "lictor.external" .)) (ne (empty $v.tls.existingSecret) (empty $v.tls.existingClientSecret)) }}
{{- fail "servers and client agents must share a CA: set both tls.existingSecret and tls.existingClientSecret, or neither" }}
{{- end }}
{{- if and (not $v.tls.enabled) (or $v.tls.existingSecret $v.tls.existingClientSecret) }}
{{- fail "tls.existingSecret and tls.existingClientSecret need tls.enabled" }}
{{- end }}
{{- range list $v.server.extraConfig $v.client.extraConfig }}
{{- if or (hasKey . "encrypt") (dig "acl" "tokens" dict .) }}
{{- fail "extraConfig is stored in a ConfigMap: put encrypt and acl.tokens in secrets.existingSecret, server.extraConfigSecret or externalServers.clientSecret" }}
{{- end }}
{{- end }}
{{- if not (include "lictor.external" .) }}
{{- /* Under "helm template", lookup is empty and this check is skipped. */}}
{{- $new := int $v.server.replicas }}{{ $old := 0 }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "lictor.name" $) }}
{{- $old = int .spec.replicas }}
{{- end }}
{{- /* Servers from before a reinstallation may still be Raft peers. With a claim numbered 2N-1, N servers are no majority. */}}
{{- if eq $old 0 }}
{{- $claim := printf "data-%s-%d" (include "lictor.name" $) (sub (mul 2 $new) 1) }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
{{- $advice := "install the previous number of servers and then scale down, or delete the claims of servers that have left" }}
{{- fail (printf "%d servers could lose the quorum, because the volume claim %s shows that there were more: %s" $new $claim $advice) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $component := list "server" "client" }}
{{- $values := get $.Values $component }}
{{- if and (dig "enabled" (not (include "lictor.external" $)) $values) (dig "serviceAccount" "create" false $values) }}
{{ include "lictor.serviceAccount" (list $ (printf "%s-%s" (include "lictor.name" $) $component) $values) }}
{{- end }}
{{- end }}

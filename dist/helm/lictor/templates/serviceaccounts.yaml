{{- range $component := list "server" "client" }}
{{- $values := get $.Values $component }}
{{- if and (dig "enabled" true $values) (dig "serviceAccount" "create" false $values) }}
{{ include "lictor.serviceAccount" (list $ (printf "%s-%s" (include "lictor.name" $) $component) $values) }}
{{- end }}
{{- end }}

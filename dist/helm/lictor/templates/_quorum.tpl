{{/* lictor.serverPodLabels adds the labels that the Services select. The controller removes lictor/serving from an isolated server. */}}
{{- define "lictor.serverPodLabels" -}}
{app.kubernetes.io/name: {{ quote . }}, lictor/server: {{ quote . }}, lictor/serving: "true"}
{{- end }}

{{/* lictor.serverSelector takes the root context and whether to select only serving pods. */}}
{{- define "lictor.serverSelector" }}
{{- $selector := include "lictor.serverPodLabels" (include "lictor.name" (first .)) | fromYaml }}
{{- if not (last .) }}{{ $selector = omit $selector "lictor/serving" }}{{ end }}
{{- toJson $selector }}
{{- end }}

{{/* lictor.componentLabels takes the name of the client agents or the sync, and returns the labels of their pods. */}}
{{- define "lictor.componentLabels" -}}
{app.kubernetes.io/name: {{ quote . }}, lictor/component: {{ quote . }}}
{{- end }}

{{- define "lictor.preStop" -}}
preStop:
  exec:
    command: [lictor-k8s, pre-stop, -statefulset={{ include "lictor.name" . }}, -port={{ include "lictor.port" . }}, -pid-file=/tmp/lictor.pid]
{{- end }}

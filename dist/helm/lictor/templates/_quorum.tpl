{{/* lictor.serverPodLabels adds the labels that the Services select. The controller removes lictor/serving from an isolated server. */}}
{{- define "lictor.serverPodLabels" -}}
{app.kubernetes.io/name: {{ quote . }}, lictor/server: {{ quote . }}, lictor/serving: "true"}
{{- end }}

{{/* lictor.serverSelector takes the root context and whether to select only serving pods. Pods of 0.4.0 have only the name label. */}}
{{- define "lictor.serverSelector" }}
{{- $root := first . }}{{ $name := include "lictor.name" $root }}
{{- $selector := include "lictor.serverPodLabels" $name | fromYaml }}
{{- if not (last .) }}{{ $selector = omit $selector "lictor/serving" }}{{ end }}
{{- range splitList " " (include "lictor.serverPods" $root) }}
{{- with lookup "v1" "Pod" $root.Release.Namespace . }}
{{- if not (dig "metadata" "labels" "lictor/server" "" .) }}{{ $selector = pick $selector "app.kubernetes.io/name" }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $selector }}
{{- end }}

{{/* lictor.componentLabels takes the name of the client agents or the sync, and returns the labels of their pods. */}}
{{- define "lictor.componentLabels" -}}
{app.kubernetes.io/name: {{ quote . }}, lictor/component: {{ quote . }}}
{{- end }}

{{/* lictor.componentSelector takes the root context, and the kind and name of a workload. It keeps selecting pods of 0.4.0. */}}
{{- define "lictor.componentSelector" }}
{{- $workload := lookup "apps/v1" (index . 1) (first .).Release.Namespace (last .) }}
{{- $old := and $workload (not (dig "spec" "template" "metadata" "labels" "lictor/component" "" $workload)) }}
{{- include (ternary "lictor.labels" "lictor.componentLabels" (not (empty $old))) (last .) }}
{{- end }}

{{- define "lictor.preStop" -}}
preStop:
  exec:
    command: [lictor-k8s, pre-stop, -statefulset={{ include "lictor.name" . }}, -port={{ include "lictor.port" . }}, -pid-file=/tmp/lictor.pid]
{{- end }}

{{/* The values that every component has. "helm upgrade --reuse-values" from an older chart leaves them out, so none may be assumed to exist. */}}

{{/* lictor.name is the name of the servers, and the prefix of all other names. Use it instead of the release's name. */}}
{{- define "lictor.name" }}{{ .Values.fullnameOverride | default .Release.Name }}{{ end }}

{{/* lictor.userID returns the ID of the pods' user and group, or nothing if the platform assigns it. */}}
{{- define "lictor.userID" }}
{{- $id := .Values.userID | default 65532 }}{{ if ne (toString $id) "auto" }}{{ int64 $id }}{{ end }}
{{- end }}

{{/* lictor.override takes a YAML map and the user's map, whose keys replace those of the first. Sprig's merge would ignore false and 0. */}}
{{- define "lictor.override" }}
{{- $map := first . | fromYaml }}
{{- range $key, $value := last . }}{{ $_ := set $map $key $value }}{{ end }}
{{- toYaml $map }}
{{- end }}

{{- define "lictor.podSecurityContext" -}}
runAsNonRoot: true
{{- with include "lictor.userID" . }}
runAsUser: {{ . }}
runAsGroup: {{ . }}
fsGroup: {{ . }}
{{- end }}
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "lictor.containerSecurityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{/* lictor.podLabels takes the chart's labels, as YAML, and the component's values. */}}
{{- define "lictor.podLabels" }}
{{- $labels := first . | fromYaml }}
{{- range $key, $value := (last .).podLabels }}
{{- if hasKey $labels $key }}{{ fail (printf "podLabels cannot set %s, which the chart sets" $key) }}{{ end }}
{{- $_ := set $labels $key $value }}
{{- end }}
{{- toJson $labels }}
{{- end }}

{{/* lictor.items continues a block list with the given items. */}}
{{- define "lictor.items" }}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* lictor.serviceAccountName takes the default name and the component's values. */}}
{{- define "lictor.serviceAccountName" }}{{ dig "serviceAccount" "name" "" (last .) | default (first .) | quote }}{{ end }}

{{/* lictor.serviceAccount returns a ServiceAccount and a separator, unless the user creates it. It takes the root context and the above. */}}
{{- define "lictor.serviceAccount" }}
{{- if dig "serviceAccount" "create" true (last .) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "lictor.serviceAccountName" (rest .) }}
  namespace: {{ quote (first .).Release.Namespace }}
  {{- with dig "serviceAccount" "annotations" dict (last .) }}
  annotations: {{ toJson . }}
  {{- end }}
---
{{- end }}
{{- end }}

{{/* lictor.agentServiceAccount returns a pod's field. Agents use the namespace's default account, which may hold pull secrets, unless told otherwise. */}}
{{- define "lictor.agentServiceAccount" }}
{{- $account := (last .).serviceAccount | default dict }}
{{- if or $account.create $account.name }}serviceAccountName: {{ include "lictor.serviceAccountName" . }}{{ end }}
{{- end }}

{{/* lictor.labels takes a component's name. The servers' selector cannot change, so each component has a name of its own. */}}
{{- define "lictor.labels" -}}
{app.kubernetes.io/name: {{ quote . }}}
{{- end }}

{{- define "lictor.scheme" }}{{ ternary "https" "http" .Values.tls.enabled }}{{ end }}
{{- define "lictor.port" }}{{ ternary 8501 8500 .Values.tls.enabled }}{{ end }}
{{- define "lictor.serverName" }}server.{{ .Values.datacenter }}.{{ .Values.domain }}{{ end }}
{{- define "lictor.clientName" }}client.{{ .Values.datacenter }}.{{ .Values.domain }}{{ end }}
{{- define "lictor.serverTLSSecret" }}{{ .Values.tls.existingSecret | default (print (include "lictor.name" .) "-tls") }}{{ end }}
{{- define "lictor.clientTLSSecret" }}{{ .Values.tls.existingClientSecret | default (print (include "lictor.name" .) "-client-tls") }}{{ end }}

{{/* lictor.serverPods returns the names of the server pods, separated by spaces. */}}
{{- define "lictor.serverPods" }}
{{- range $i := until (int .Values.server.replicas) }}{{ if $i }} {{ end }}{{ include "lictor.name" $ }}-{{ $i }}{{ end }}
{{- end }}

{{/* lictor.pod returns the common fields of a pod spec. It takes the root context and the component's values. */}}
{{- define "lictor.pod" -}}
{{- $root := first . }}{{ $values := last . -}}
enableServiceLinks: false
securityContext: {{- include "lictor.override" (list (include "lictor.podSecurityContext" $root) $values.podSecurityContext) | nindent 2 }}
{{- if eq (toString $values.network) "hostNetwork" }}
hostNetwork: true
dnsPolicy: ClusterFirstWithHostNet
{{- end }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key := list "nodeSelector" "tolerations" "priorityClassName" "topologySpreadConstraints" }}
{{- with get $values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* lictor.container returns the common fields of a container, ending in a list of variables. Its arguments are those of lictor.pod. */}}
{{- define "lictor.container" -}}
{{- $root := first . }}{{ $image := $root.Values.image -}}
image: {{ printf "%s:%s" $image.repository ($image.tag | default $root.Chart.AppVersion) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
resources: {{- toYaml (last .).resources | nindent 2 }}
securityContext: {{- include "lictor.override" (list (include "lictor.containerSecurityContext" $root) (last .).containerSecurityContext) | nindent 2 }}
env:
  - name: POD_IP
    valueFrom:
      fieldRef: {fieldPath: status.podIP}
  - name: HOST_IP
    valueFrom:
      fieldRef: {fieldPath: status.hostIP}
  - name: POD_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
  {{- include "lictor.items" (last .).extraEnv | indent 2 }}
{{- end }}

{{/* lictor.tlsEnv returns the variables with which commands reach an agent. It takes the host and the name in its certificate. */}}
{{- define "lictor.tlsEnv" -}}
- {name: CONSUL_HTTP_ADDR, value: "https://{{ first . }}:8501"}
- {name: CONSUL_CACERT, value: /consul/tls/ca.crt}
- {name: CONSUL_TLS_SERVER_NAME, value: {{ last . | quote }}}
{{- end }}

{{/* lictor.agentContainer returns the fields that server and client containers share. */}}
{{- define "lictor.agentContainer" -}}
startupProbe:
  exec: {command: [lictor-healthcheck]}
  periodSeconds: 5
  timeoutSeconds: 5
  failureThreshold: 120
livenessProbe:
  exec: {command: [lictor-healthcheck]}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
  terminationGracePeriodSeconds: 30
volumeMounts:
  - {name: data, mountPath: /consul/data}
  - {name: config, mountPath: /consul/config, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  {{- if .Values.tls.enabled }}
  - {name: tls, mountPath: /consul/tls, readOnly: true}
  {{- end }}
{{- end }}

{{/* lictor.tlsVolume takes the name of a Secret. */}}
{{- define "lictor.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    items: [{key: ca.crt, path: ca.crt}, {key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
{{- end }}

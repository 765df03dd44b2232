{{/* Configuration is written in YAML and converted to JSON, so that no value is ever parsed as HCL. */}}

{{- define "lictor.agentConfig" -}}
datacenter: {{ quote .Values.datacenter }}
domain: {{ quote .Values.domain }}
data_dir: /consul/data
client_addr: 0.0.0.0
retry_join:
  {{- range splitList " " (include "lictor.serverPods" .) }}
  - {{ . }}.{{ include "lictor.name" $ }}-server
  {{- end }}
acl:
  enabled: true
  default_policy: {{ .Values.acl.defaultPolicy }}
  enable_strict_permissions: true
{{- if .Values.tls.enabled }}
ports: {http: -1, https: 8501}
tls:
  defaults: {ca_file: /consul/tls/ca.crt, cert_file: /consul/tls/tls.crt, key_file: /consul/tls/tls.key}
  internal_rpc: {verify_incoming: true, verify_outgoing: true, verify_server_hostname: true}
{{- end }}
{{- end }}

{{- define "lictor.serverConfig" -}}
{{ include "lictor.agentConfig" . }}
server: true
# The preStop hook interrupts a surplus server.
pid_file: /tmp/lictor.pid
skip_leave_on_interrupt: false
bootstrap_expect: {{ .Values.server.replicas }}
autopilot: {min_quorum: {{ .Values.server.replicas }}}
ui_config: {enabled: {{ .Values.ui.enabled }}}
{{- end }}

{{/* lictor.configFiles returns a ConfigMap's data. It takes the chart's configuration and the user's, which is loaded later. */}}
{{- define "lictor.configFiles" -}}
agent.json: | {{- first . | fromYaml | toPrettyJson | nindent 2 }}
{{- with last . }}
user.json: | {{- toPrettyJson . | nindent 2 }}
{{- end }}
{{- end }}

{{/* lictor.policies returns the ACL rules of each token. */}}
{{- define "lictor.policies" -}}
{{- $servers := splitList " " (include "lictor.serverPods" .) -}}
server:
  node:
    {{- range $servers }}
    {{ . }}: {policy: write}
    {{- end }}
  service_prefix: {"": {policy: read}}
dns:
  node_prefix: {"": {policy: read}}
  service_prefix: {"": {policy: read}}
  query_prefix: {"": {policy: read}}
metrics:
  agent_prefix: {"": {policy: read}}
{{- if .Values.client.enabled }}
client:
  node_prefix: {"": {policy: write}}
  node:
    {{- range append $servers .Values.sync.nodeName }}
    {{ quote . }}: {policy: read}
    {{- end }}
  service_prefix: {"": {policy: read}}
{{- end }}
{{- if .Values.sync.enabled }}
sync:
  node: { {{- quote .Values.sync.nodeName }}: {policy: write}}
  session: { {{- quote .Values.sync.nodeName }}: {policy: write}}
  key_prefix: {"lictor-k8s/sync/{{ lower .Values.sync.nodeName }}/": {policy: write}}
  service_prefix: {"": {policy: write}}
{{- end }}
{{- end }}

{{- define "lictor.controllerConfig" -}}
{{- $name := include "lictor.name" . -}}
StatefulSet: {{ quote $name }}
Checksum: {{ include "lictor.serverSpec" . | sha256sum | quote }}
Port: {{ include "lictor.port" . }}
{{- if .Values.tls.enabled }}
ServerName: {{ include "lictor.serverName" . }}
CASecret: {{ include "lictor.serverTLSSecret" . | quote }}
{{- end }}
Credentials: {{ $name }}-credentials
ExistingSecret: {{ quote .Values.secrets.existingSecret }}
Policies: {{- include "lictor.policies" . | nindent 2 }}
{{- if .Values.tls.enabled }}
PublicCASecret: {{ $name }}-ca-cert
{{- end }}
Consumers:
  - {Name: server, Secret: {{ $name }}-server-credentials, Workload: statefulsets/{{ $name }}}
  - {Name: metrics, Secret: {{ $name }}-metrics-credentials}
  {{- if .Values.client.enabled }}
  - {Name: client, Secret: {{ $name }}-client-credentials, Workload: daemonsets/{{ $name }}-client}
  {{- end }}
  {{- if .Values.sync.enabled }}
  - {Name: sync, Secret: {{ $name }}-sync-credentials}
  {{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
Certificates:
  - Secret: {{ $name }}-tls
    DNSNames:
      - {{ include "lictor.serverName" . }}
      - localhost
      {{- range list $name (print $name "-ui") (print "*." $name "-server") }}
      - "{{ . }}"
      - "{{ . }}.{{ $.Release.Namespace }}"
      - "{{ . }}.{{ $.Release.Namespace }}.svc"
      - "{{ . }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}"
      {{- end }}
      {{- range .Values.tls.extraDNSNames }}
      - {{ quote . }}
      {{- end }}
  {{- if .Values.client.enabled }}
  - Secret: {{ $name }}-client-tls
    DNSNames:
      - {{ include "lictor.clientName" . }}
      - localhost
      {{- range .Values.tls.extraClientDNSNames }}
      {{- if eq (trimSuffix "." . | replace "*" "server") (include "lictor.serverName" $ | lower) }}
      {{- fail (printf "tls.extraClientDNSNames: %s would let client agents pose as servers" .) }}
      {{- end }}
      - {{ quote . }}
      {{- end }}
    IPAddresses: {{ .Values.tls.extraClientIPAddresses | default list | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{- if .Values.serviceMonitor.enabled }}
{{- /* With external servers the chart has no token for the metrics of agents. */}}
{{- range $component := ternary (list "server" "client" "sync") (list "sync") (empty (include "lictor.external" .)) }}
{{- if or (eq $component "server") (get $.Values $component).enabled }}
{{- $name := printf "%s-%s" (include "lictor.name" $) $component }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $.Values.serviceMonitor.labels }}
spec:
  selector:
    matchLabels: {{ include "lictor.labels" $name }}
  endpoints:
    - interval: {{ $.Values.serviceMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ ternary "lictor-k8s-sync" "lictor" (eq $component "sync") }}}
        - {action: replace, targetLabel: dc, replacement: {{ quote $.Values.datacenter }}}
        # A pod's address changes at every restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if eq $component "sync" }}
        - {action: replace, targetLabel: sync_node, replacement: {{ quote $.Values.sync.nodeName }}}
      port: metrics
      {{- else }}
      port: {{ include "lictor.scheme" $ }}
      scheme: {{ include "lictor.scheme" $ }}
      path: /v1/agent/metrics
      params: {format: [prometheus]}
      authorization:
        credentials: {name: {{ include "lictor.name" $ }}-metrics-credentials, key: token}
      {{- if $.Values.tls.enabled }}
      tlsConfig:
        serverName: {{ include (printf "lictor.%sName" $component) $ }}
        ca:
          secret: {name: {{ include "lictor.name" $ }}-ca-cert, key: ca.crt}
      {{- end }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}

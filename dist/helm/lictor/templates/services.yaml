{{- if not (include "lictor.external" .) }}
{{- $name := include "lictor.name" . }}{{ $serving := include "lictor.serverSelector" (list . true) }}{{ $scheme := include "lictor.scheme" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-server
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "lictor.labels" (print $name "-server") }}
spec:
  clusterIP: None
  # Servers must find each other before they can elect a leader and become ready.
  publishNotReadyAddresses: true
  selector: {{ include "lictor.serverSelector" (list . false) }}
  ports:
    - {name: rpc, port: 8300}
    - {name: gossip-tcp, port: 8301}
    - {name: gossip-udp, port: 8301, protocol: UDP}
    - {name: {{ $scheme }}, port: {{ include "lictor.port" . }}}
    {{- if .Values.tls.enabled }}
    - {name: grpc, port: 8503}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  selector: {{ $serving }}
  ports:
    - {name: {{ $scheme }}, port: {{ include "lictor.port" . }}, targetPort: {{ $scheme }}}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
{{- if .Values.ui.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ui
  namespace: {{ quote $.Release.Namespace }}
  {{- with .Values.ui.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.ui.type }}
  selector: {{ $serving }}
  ports:
    - {name: {{ $scheme }}, port: {{ ternary 443 80 .Values.tls.enabled }}, targetPort: {{ $scheme }}}
{{- end }}
{{- if .Values.dns.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-dns
  namespace: {{ quote $.Release.Namespace }}
  {{- with .Values.dns.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.dns.type }}
  {{- with .Values.dns.clusterIP }}
  clusterIP: {{ quote . }}
  {{- end }}
  selector: {{ $serving }}
  ports:
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
{{- end }}
{{- end }}

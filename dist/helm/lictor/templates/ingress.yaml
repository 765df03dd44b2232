{{- $ingress := .Values.ui.ingress | default dict }}
{{- if $ingress.enabled }}
{{- if not (and .Values.ui.enabled $ingress.hosts) }}{{ fail "ui.ingress needs ui.enabled and at least one name in ui.ingress.hosts" }}{{ end }}
{{- $name := print (include "lictor.name" .) "-ui" -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  {{- with $ingress.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {secretName: {{ quote . }}, hosts: {{ toJson $ingress.hosts }}}
  {{- end }}
  rules:
    {{- range $ingress.hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {name: {{ include "lictor.scheme" $ }}}}
    {{- end }}
{{- end }}

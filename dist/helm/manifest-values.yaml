# The values of dist/kubernetes.yaml. Clusters installed from its earlier releases have no TLS, and keep their secrets in "lictor".
secrets:
  configSecret: lictor
tls:
  enabled: false
dns:
  enabled: false

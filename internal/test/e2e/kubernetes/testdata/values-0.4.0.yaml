# The defaults of the chart of 0.4.0.
image:
  repository: registry.example.com/lictor
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
datacenter: dc1
domain: consul
clusterDomain: cluster.local
secrets:
  existingSecret: ""
  configSecret: ""
acl:
  defaultPolicy: deny
tls:
  enabled: true
  existingSecret: ""
  existingClientSecret: ""
  extraDNSNames: []
server:
  replicas: 3
  storage: 10Gi
  storageClass: ""
  antiAffinity: required
  extraConfig: {}
  extraConfigSecret: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
client:
  enabled: false
  extraConfig: {}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 256Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
ui:
  enabled: true
  type: ClusterIP
  annotations: {}
dns:
  enabled: true
  type: ClusterIP
  clusterIP: ""
  annotations: {}
sync:
  enabled: false
  replicas: 2
  nodeName: k8s-sync
  tag: k8s
  servicePrefix: ""
  addNamespaceSuffix: true
  defaultSync: true
  allowNamespaces: ["*"]
  denyNamespaces: [kube-system, kube-public]
  syncClusterIPServices: true
  syncLoadBalancerEndpoints: false
  nodePortSyncType: ExternalFirst
  criticalAfter: 0s
  takeOver: false
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
controller:
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

# The names of all values, with the types to which templates/_values.tpl converts them. A value without a type is used as it is.
# A template can read neither values.yaml nor the schema.
global:
image:
  repository: optional
  tag: tag
  pullPolicy: optional
  pullSecrets: references
replicaCount: count
bootstrap:
  id:
  preset: optional
  nodes: count
  shards: count
  replicas: count
  until: optional
  done: boolean
proxy:
  enabled: boolean
  replicaCount: count
  resources:
auth:
  existingSecret: optional
  passwordKey: optional
  previousSecret: optional
  revokedSecret: optional
tls:
  existingSecret: optional
  clients: boolean
  requireClientCertificate: boolean
  clientSecret: optional
insecure: boolean
resources:
persistence:
  size: optional
  storageClass: optional
settings:
antiAffinity: optional
nodeSelector: texts
tolerations: items
priorityClassName: optional
nodeAffinity:
topologySpreadConstraints:
clusterDomain: optional
serviceAccountName: optional
commonLabels: labels
commonAnnotations: labels
podSecurityContext: securityContext
containerSecurityContext: securityContext
podLabels: labels
podAnnotations: labels
extraEnv: items
extraEnvFrom:
extraVolumes:
extraVolumeMounts:
initContainers:
sidecars:
jobs:
  podLabels: labels
  podAnnotations: labels
  extraEnv: items
  extraVolumes:
  extraVolumeMounts:
  checkResources:
service:
  type: optional
  labels: labels
  annotations: labels
  loadBalancerClass: optional
  loadBalancerSourceRanges:
  externalTrafficPolicy: optional
  nodePorts:
networkPolicy:
  enabled: boolean
  clients:
  monitoring:
  extraIngress:
backup:
  enabled: boolean
  schedule: optional
  keep: count
  users: boolean
  existingClaim: optional
  resources:
archive:
  enabled: boolean
  url: optional
  existingClaim: optional
  existingSecret: optional
  serviceAccountName: optional
  keepDays: decimal
  users: boolean
  resources:
restore:
  from: optional
  at: optional
  settings: boolean
  extraArgs:
  acceptUnfinished: boolean
  resources:
serviceMonitor:
  enabled: boolean
  interval: duration
  labels: labels
  credentialsSecret: optional

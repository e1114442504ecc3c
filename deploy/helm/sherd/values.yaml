# docs/run/kubernetes.md explains how to install and operate the chart.

image:
  # Build deploy/Dockerfile, and push the image to your registry.
  repository: sherd
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of pods. Further pods join by themselves. Read the manual before you lower it.
replicaCount: 3

# The cluster as it is first created. Never change `id`, `nodes`, `shards` or `replicas` afterwards: the nodes would refuse to start.
# `sherd cluster reshard` and `sherd cluster replicas` change a running cluster.
bootstrap:
  # Required: the output of `openssl rand -hex 20`. A node refuses a volume with another id, so never reuse one for a new cluster.
  id: ""
  # Recommended: `redis` makes a new cluster behave like one Redis (docs/run/install.md#the-preset). An existing cluster ignores it.
  preset: ""
  nodes: 3
  # The default is 5, or with a preset the recommended number (docs/guide/sizing.md#how-many-shards).
  shards: null
  replicas: 3
  # Set this once the cluster runs. Pods that have all lost their volumes then wait, instead of forming an empty cluster.
  done: false

auth:
  # A Secret with the initial password of the default user.
  existingSecret: ""
  passwordKey: password

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. It protects the traffic between the nodes.
  existingSecret: ""
  # Whether the client ports and the HTTP port use TLS as well.
  clients: true
  # Whether clients must present a certificate that ca.crt has signed.
  requireClientCertificate: false
  # A Secret with the tls.crt and tls.key that backups and Prometheus then present. It must allow only `clientAuth`.
  clientSecret: ""

# Allows running without a password or without TLS. Any pod that can reach the nodes can then read and change all data.
insecure: false

# A node's memory budget is three quarters of the memory limit.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

persistence:
  size: 20Gi
  storageClass: ""

# Further settings for every node, by their names in docs/run/configuration.md. Here, stopWaitSeconds defaults to 600.
settings: {}

# `required` gives every pod a host of its own. `preferred` is for test clusters with fewer hosts than pods.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
clusterDomain: cluster.local

backup:
  enabled: false
  schedule: "17 3 * * *"
  keep: 7
  # Whether backups include the ACL users, with the hashes of their passwords.
  users: true
  # A PersistentVolumeClaim for the backups. The chart does not create it, so that uninstalling cannot delete them.
  existingClaim: ""
  resources:
    requests:
      memory: 512Mi
    limits:
      memory: 1Gi

# The continuous backup, from which `sherd restore` restores any second.
archive:
  enabled: false
  # Set either a URL such as s3://bucket/prefix, or a PersistentVolumeClaim.
  url: ""
  existingClaim: ""
  # A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID, AWS_REGION and AWS_ENDPOINT_URL.
  existingSecret: ""
  # An existing ServiceAccount, for a platform that injects a web identity token.
  serviceAccountName: ""
  keepDays: 7
  users: true
  resources:
    requests:
      memory: 512Mi
    limits:
      memory: 1Gi

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  # A Secret with the `username` and `password` of a user who may run INFO. It is needed if the cluster has a password.
  credentialsSecret: ""

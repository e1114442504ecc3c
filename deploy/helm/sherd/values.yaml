# docs/run/kubernetes.md explains how to install and operate the chart.

image:
  # Build deploy/Dockerfile, and push the image to your registry.
  repository: sherd
  # The default is the chart's appVersion. Quote a tag such as "1.0" or "007", which YAML would change.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of pods. Further pods join by themselves. A lower number is refused until their nodes have been removed.
replicaCount: 3

# The cluster as it is first created. An upgrade that changes `id`, `nodes`, `shards` or `replicas` is refused.
# `sherd cluster reshard` and `sherd cluster replicas` change a running cluster.
bootstrap:
  # Required: the output of `openssl rand -hex 20`. A node refuses a volume with another id, so never reuse one for a new cluster.
  id: ""
  # What clients see: `redis` or `cluster` (docs/guide/install.md#the-preset). The default is that of the installed release, or else `redis`.
  preset: ""
  nodes: 3
  # The default is the recommended number (docs/guide/sizing.md#how-many-shards), or 5 with the preset `cluster`.
  shards: null
  replicas: 3
  # Pods with empty volumes may form the cluster until this time, such as 2027-01-12T10:00:00Z, which must be at most 24 hours ahead.
  # `helm install` allows one hour by default. Argo CD and `helm template` need this value.
  until: ""
  # Set this once the cluster runs. It ends that time at once, and a later installation with these values forms no cluster.
  done: false

# The proxies behind port 6379 of the Service, which hide the failure of a node from clients (docs/run/proxy.md).
proxy:
  # The default is true if the nodes show one server, as with the preset `redis`. Otherwise port 6379 leads to the nodes.
  enabled: null
  replicaCount: 2
  # The default requests 100m of CPU and 128Mi of memory, with a limit of 1536Mi, which covers the buffers of all clients.
  resources: {}

auth:
  # A Secret with the password of the default user. Editing it does not change the cluster's password.
  existingSecret: ""
  passwordKey: password
  # To rotate the password, name a new Secret above and the old one here. The cluster then accepts both passwords.
  previousSecret: ""
  # A Secret whose password the cluster is to stop accepting.
  revokedSecret: ""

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
nodeAffinity: {}
# The default spreads the pods over zones where that is possible.
topologySpreadConstraints: []
clusterDomain: cluster.local
# An existing ServiceAccount for all pods. They do not mount its token.
serviceAccountName: ""

# For every object and pod, except the volume claims.
commonLabels: {}
commonAnnotations: {}

# These fields are merged into the defaults of all pods: user and group 1000, a read-only root and no capabilities.
# `enabled: false` omits a whole context, for a platform that assigns the user.
podSecurityContext: {}
containerSecurityContext: {}

# Additions to the nodes' pods, in Kubernetes' own syntax. The proxies get them too, except the containers.
podLabels: {}
podAnnotations: {}
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []

# Additions to the other pods: backups, the archiver, the restore, and the check before an upgrade or a rollback.
jobs:
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # The default requests 50m of CPU and 128Mi of memory, with a limit of 512Mi.
  checkResources: {}

# The Service for clients. From outside Kubernetes, use port 6379, because redirects name the pods.
service:
  type: ClusterIP
  labels: {}
  annotations: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""
  # Fixed node ports, by the names resp, node-resp, cluster, grpc and http.
  nodePorts: {}

# Limits who can connect to the nodes and the proxies. The release's own pods always can, and only the nodes reach the peer port.
networkPolicy:
  enabled: false
  # The peers that reach the client ports and the HTTP port. The default is every pod of the namespace.
  clients: []
  # The peers that reach only the HTTP port, such as Prometheus.
  monitoring: []
  extraIngress: []

backup:
  enabled: false
  schedule: "17 3 * * *"
  # With null, all backups are kept.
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

# Loads a new, empty cluster. Backups and the archiver are off while `from` is set.
restore:
  # `archive` or `backup`. That section gives the place, and says whether the users are restored.
  from: ""
  # A time such as 2027-01-12T09:41:07Z. The default is the newest.
  at: ""
  # Whether the settings of CONFIG SET are restored too. Only an archive has them.
  settings: true
  # Further options of `sherd restore`, such as --skip-existing after an interruption.
  extraArgs: []
  # Ends a restore that has not succeeded. The cluster's data then becomes the newest backup, even if it is incomplete.
  acceptUnfinished: false
  # The default is that of `archive` or `backup`.
  resources: {}

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  # A Secret with the `username` and `password` of a user who may run INFO. It is needed if the cluster has a password.
  # The proxies require that password for their metrics, and read it when they start.
  credentialsSecret: ""

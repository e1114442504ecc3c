# /etc/sherd/sherd.yaml: the settings of this host's node. For all settings, see docs/run/configuration.md
name: a                 # the name of this host's node in cluster.json
cluster: cluster.json   # created by `sherd plan`, and the same on all hosts
data: /var/lib/sherd

# Paths are relative to this file. To create the certificates, see docs/run/manual-setup.md
tlsCert: node.pem
tlsKey: node.key
tlsCa: ca.pem

# /etc/sherd/sherd.yaml: the settings of this host's node. For all settings, see docs/run/configuration.md
name: a                 # the name of this host's node in cluster.json
cluster: cluster.json   # created by `sherd plan --shards recommended`, and the same on all hosts
data: /var/lib/sherd
respPortMode: single    # port 6379 acts as one Redis. For existing data, keep the mode that it was written with
closeWhenCutOff: true   # if this node loses its peers, its clients reconnect to another node

# Paths are relative to this file. To create the certificates, see docs/guide/security.md
tlsCert: node.pem
tlsKey: node.key
tlsCa: ca.pem

# The type of each setting of `sherd node`, as in known-values.yaml. A setting without a type is passed on as it is.
cluster: text
name: text
zone: text
machine: text
join:
joinToken: text
stopWaitSeconds: count
walRetentionMib: count
closeWhenCutOff: boolean
data: text
host: text
listen: text
respPort: count
clusterPort: count
grpcPort: count
peerPort: count
httpPort: count
seeds:
respPortMode: text
reportedRole: text
memoryMib: count
cacheMib: count
grpcDeadlineMs: count
maxInflight: count
tlsCert: text
tlsKey: text
tlsCa: text
tlsClientAuth: choice
peerTlsCert: text
peerTlsKey: text
peerTlsCa: text
aclFile: text
requirePass: text
openSentinel: boolean
insecure: boolean
console: choice
consoleHosts:
enableDebugCommand: choice
logRequests: boolean
logLevel: text
logFormat: text
searchDefaultDialect: count

# Runs one node and one proxy. Use the same file on each of the three hosts. For the contents of /etc/sherd, and for the
# permit that a new cluster needs, see docs/run/manual-setup.md
name: sherd
x-common: &common
  image: sherd
  restart: unless-stopped
  # A graceful shutdown, including the transfer of leadership, can take 15 s.
  stop_grace_period: 30s
  ulimits:
    # Each needs file descriptors for 10,000 clients, and the node also for the store's files.
    nofile: 65536
  environment:
    # A container cannot listen on the host's address.
    SHERD_LISTEN: 0.0.0.0
    # The node's own RESP port, which the proxies of all hosts use.
    SHERD_RESP_PORT: "6380"
services:
  node:
    <<: *common
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    command: [node, --config, /etc/sherd/sherd.yaml]
    ports:
      - "6380:6380" # proxies
      - "7379:7379" # Redis Cluster clients
      - "7000:7000" # gRPC
      - "7100:7100" # other nodes
      - "7080:7080" # HTTP: health, status, metrics
    volumes:
      - /etc/sherd:/etc/sherd:ro
      - data:/var/lib/sherd
  # It keeps serving through the other hosts while this host's node is down.
  proxy:
    <<: *common
    # The service `node` builds the image. One of this name in a public registry would be somebody else's.
    pull_policy: never
    command: [proxy, --config, /etc/sherd/sherd.yaml]
    # The node of an older version of this file must release the port first.
    depends_on: [node]
    ports:
      - "6379:6379" # Redis clients
    volumes:
      - /etc/sherd:/etc/sherd:ro
volumes:
  data:

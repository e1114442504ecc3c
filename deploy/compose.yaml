# Runs one node. Use the same file on each of the three hosts. For the contents of /etc/sherd, see docs/run/manual-setup.md
name: sherd
services:
  node:
    image: sherd
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    restart: unless-stopped
    # A graceful shutdown, including the transfer of leadership, can take 15 s.
    stop_grace_period: 30s
    ulimits:
      # The node needs file descriptors for 10,000 clients and for the store's files.
      nofile: 65536
    environment:
      # The container cannot listen on the host's address.
      SHERD_LISTEN: 0.0.0.0
    ports:
      - "6379:6379" # Redis clients
      - "7379:7379" # Redis Cluster clients
      - "7000:7000" # gRPC
      - "7100:7100" # other nodes
      - "7080:7080" # HTTP: health, status, metrics
    volumes:
      - /etc/sherd:/etc/sherd:ro
      - data:/var/lib/sherd
volumes:
  data:

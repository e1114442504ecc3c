# Build it in the repository's root: docker build --file deploy/Dockerfile --tag sherd .
FROM node:26-bookworm-slim AS build
WORKDIR /source
COPY . .
RUN npm ci --no-audit --no-fund && npm pack --pack-destination /

FROM node:26-bookworm-slim
COPY --from=build /sherd-*.tgz /
RUN npm install --global --ignore-scripts --no-audit --no-fund /sherd-*.tgz \
  && rm -r /sherd-*.tgz /root/.npm \
  && install --directory --owner node --group node --mode 700 /var/lib/sherd
# The uid of this user is 1000.
USER node
VOLUME /var/lib/sherd
# `sherd start` keeps its data below the working directory.
WORKDIR /var/lib/sherd
# The RESP, cluster, gRPC, peer and HTTP ports.
EXPOSE 6379 7379 7000 7100 7080
# Without arguments, a container runs the node of a mounted /etc/sherd, and otherwise a whole cluster.
ENTRYPOINT ["sh", "-c", "if [ $# -gt 0 ]; then :; elif [ -d /etc/sherd ]; then set -- node --config /etc/sherd/sherd.yaml; else set -- start; fi; exec sherd \"$@\"", "sherd"]
CMD []

#!/bin/sh
# Generates the package ./sherdpb from sherd.proto, with the plugins listed in go.mod.
# Requires protoc, or another compiler in PROTOC, such as "python3 -m grpc_tools.protoc" (pip install grpcio-tools).
# Usage: generate.sh [DIRECTORY OF sherd.proto]
set -eu
cd "$(dirname "$0")"
proto=${1:-../../packages/server/proto}

mkdir -p sherdpb
${PROTOC:-protoc} -I "$proto" \
  --plugin="protoc-gen-go=$(go tool -n protoc-gen-go)" \
  --plugin="protoc-gen-go-grpc=$(go tool -n protoc-gen-go-grpc)" \
  --go_out=sherdpb --go_opt=paths=source_relative,Msherd.proto=sherd/examples/sherdpb \
  --go-grpc_out=sherdpb --go-grpc_opt=paths=source_relative,Msherd.proto=sherd/examples/sherdpb \
  sherd.proto

#!/usr/bin/env bash
# Compiles src/ to WebAssembly, and installs the module in the server package.
#
#   build.sh           build, replace packages/server/wasm/vectors.wasm and its record
#   build.sh --check   build in a temporary directory, compare with the committed bytes, change nothing
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
shipped="$here/../server/wasm"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

clang-16 --target=wasm32 -O2 -Wall -Wextra -ffreestanding -msimd128 -ffp-contract=off \
  -c "$here/src/bounds.c" -o "$scratch/bounds.o"
wasm-ld-16 --no-entry --gc-sections --strip-all --stack-first -z stack-size=4096 \
  --initial-memory=$((256 << 10)) --max-memory=$((256 << 10)) "$scratch/bounds.o" -o "$scratch/vectors.wasm"

if [ "${1:-}" = "--check" ]; then
  if ! cmp "$scratch/vectors.wasm" "$shipped/vectors.wasm"; then
    echo "vectors.wasm is not what its sources give: run packages/vectors/build.sh and commit the result" >&2
    exit 1
  fi
  echo "vectors.wasm: the committed bytes are what the sources give"
else
  install -m 644 "$scratch/vectors.wasm" "$shipped/vectors.wasm"
  node "$here/../../scripts/wasm-record.mjs" vectors
fi

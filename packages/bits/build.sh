#!/usr/bin/env bash
# Compiles src/ to WebAssembly, and installs the module in the server package as a source file.
#
#   build.sh           build, replace the module and its record
#   build.sh --check   build in a temporary directory, compare with the committed bytes, change nothing
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
shipped="$here/../server/src/core/execution/commands/machinery/kernel/module.ts"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

clang-16 --target=wasm32 -O2 -Wall -Wextra -ffreestanding -c "$here/src/bits.c" -o "$scratch/bits.o"
wasm-ld-16 --no-entry --gc-sections --strip-all --stack-first -z stack-size=4096 \
  --initial-memory=$((896 << 10)) --max-memory=$((896 << 10)) "$scratch/bits.o" -o "$scratch/bits.wasm"
{
  echo '/** The WebAssembly module in hexadecimal. `packages/bits/build.sh` generates this file. */'
  echo 'export const MODULE_HEX: string = `'
  od -An -v -tx1 -w60 "$scratch/bits.wasm" | tr -d ' '
  echo '`;'
} >"$scratch/module.ts"

if [ "${1:-}" = "--check" ]; then
  if ! cmp "$scratch/module.ts" "$shipped"; then
    echo "The module is not what its sources give: run packages/bits/build.sh and commit the result" >&2
    exit 1
  fi
  echo "bits: the committed bytes are what the sources give"
else
  install -m 644 "$scratch/module.ts" "$shipped"
  node "$here/../../scripts/wasm-record.mjs" bits
fi

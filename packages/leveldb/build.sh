#!/usr/bin/env bash
# Compiles LevelDB, LZ4 and src/ to WebAssembly, and installs the module in the server package.
#
#   build.sh           build, replace packages/server/wasm/leveldb.wasm and its record
#   build.sh --check   build in a temporary directory, compare with the committed bytes, change nothing
#
# The output depends only on those sources, patches/, src/ and the compiler. README.md lists the Debian packages that
# reproduce the committed bytes.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
shipped="$here/../server/wasm"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

source "$here/source.sh"
unpack "$scratch/leveldb"

flags=(--target=wasm32-wasi -std=c++17 -O2 -DNDEBUG -fno-exceptions -fno-rtti -msign-ext -mnontrapping-fptoint
  -isystem /usr/include/wasm32-wasi/c++/v1 -I"$scratch/leveldb" -I"$scratch/leveldb/include" -I"$here/src"
  "-ffile-prefix-map=$scratch/leveldb=." "-ffile-prefix-map=$here/src=." -Wall -Wno-sign-compare)

# compile FILE OBJECT
compile() { nice clang++-16 "${flags[@]}" -c "$1" -o "$2"; }

objects=()
for file in "${LEVELDB_FILES[@]}"; do
  objects+=("$scratch/${file//\//_}.o")
done
for file in "${OUR_FILES[@]}"; do
  objects+=("$scratch/our_$file.o")
done
for file in "${LEVELDB_FILES[@]}"; do compile "$scratch/leveldb/$file.cc" "$scratch/${file//\//_}.o"; done &
for file in "${OUR_FILES[@]}"; do compile "$here/src/$file.cc" "$scratch/our_$file.o"; done
wait $!

wasm-ld-16 --no-entry --gc-sections --strip-all --stack-first -z stack-size=1048576 --max-memory=$(((1 << 32) - (1 << 16))) \
  --export=__wasm_call_ctors --export=malloc --export=free "${objects[@]}" -L/usr/lib/wasm32-wasi -lc++ -lc++abi -lc -lm \
  /usr/lib/llvm-16/lib/clang/16/lib/wasi/libclang_rt.builtins-wasm32.a -o "$scratch/leveldb.wasm"

if [ "${1:-}" = "--check" ]; then
  if ! cmp "$scratch/leveldb.wasm" "$shipped/leveldb.wasm"; then
    echo "leveldb.wasm is not what its sources give: run packages/leveldb/build.sh and commit the result" >&2
    exit 1
  fi
  echo "leveldb.wasm: the committed bytes are what the sources give"
else
  install -m 644 "$scratch/leveldb.wasm" "$shipped/leveldb.wasm"
  node "$here/../../scripts/wasm-record.mjs" leveldb
fi

#!/usr/bin/env bash
# Compiles Redis' Lua and src/ to WebAssembly, and installs the module in the server package.
#
#   build.sh           build, replace packages/server/wasm/lua.wasm and its record
#   build.sh --check   build in a temporary directory, compare with the committed bytes, change nothing
#
# The output depends only on Redis' source, patches/, src/ and the compiler. README.md lists the Debian packages that
# reproduce the committed bytes. Set REDIS_SOURCE to the path of Redis' source archive. Otherwise the script downloads
# Debian's source package, which requires `deb-src` in apt's sources.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
shipped="$here/../server/wasm"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

archive="${REDIS_SOURCE:-}"
if [ -z "$archive" ]; then
  (cd "$scratch" && apt-get source --download-only --quiet=2 redis >/dev/null)
  archive="$scratch/redis_7.0.15.orig.tar.gz"
fi
echo "4b1dc4ee6d622a09fff9c6777191209750fb5e5a725ef78ea012d6eef4c22982  $archive" | sha256sum --check --quiet
mkdir "$scratch/lua"
tar --extract --gzip --file "$archive" --directory "$scratch/lua" --strip-components=4 redis-7.0.15/deps/lua/src
for patch in "$here"/patches/*.patch; do patch --silent --directory "$scratch/lua" -p1 <"$patch"; done

# Every loop in C must count toward the instruction budget, or a script could keep a replica busy for hours. These files
# are compiled with a counter in each basic block.
COUNTED=(lgc ltable lstring lobject lauxlib llex lparser lcode ldebug lzio ldump lundump lbaselib lstrlib ltablib
  strbuf fpconv lua_cjson lua_cmsgpack lua_struct lua_bit)
# These files have no long loops, or charge the budget themselves.
PLAIN=(lvm ldo lapi lfunc lmem ltm lopcodes lstate lmathlib)
OURS=(runtime sha1 replies redis library exports)
# These libc functions loop over their input. runtime.c wraps them to charge the budget.
WRAPPED=(memchr memcmp strlen strcoll strpbrk strtod strtoul)

flags=(--target=wasm32-wasi -O2 -DNDEBUG -DLUA_ANSI -DLUA_USELONGLONG -DENABLE_CJSON_GLOBAL -DREDIS_STATIC=
  -I"$here/src" -I"$scratch/lua" "-ffile-prefix-map=$scratch/lua=." "-ffile-prefix-map=$here/src=."
  -mllvm -wasm-enable-sjlj -mexception-handling -mbulk-memory)

objects=()
# compile SOURCE [FLAG...]
compile() {
  local object
  object="$scratch/$(basename "$1").o"
  nice clang-16 "${flags[@]}" "${@:2}" -c "$1" -o "$object"
  objects+=("$object")
}
for name in "${OURS[@]}"; do compile "$here/src/$name.c" -Wall -Wno-pointer-to-int-cast; done
compile "$here/src/longjmp-tag.s" -Wno-unused-command-line-argument
for name in "${PLAIN[@]}"; do compile "$scratch/lua/$name.c" -w; done
for name in "${COUNTED[@]}"; do compile "$scratch/lua/$name.c" -w -fsanitize-coverage=trace-pc; done

wasm-ld-16 --no-entry --gc-sections --strip-all --stack-first -z stack-size=196608 \
  --initial-memory=$((512 << 20)) --max-memory=$((512 << 20)) --export=__stack_pointer --export=io \
  "${WRAPPED[@]/#/--wrap=}" "${objects[@]}" -L/usr/lib/wasm32-wasi -lc -lm \
  /usr/lib/llvm-16/lib/clang/16/lib/wasi/libclang_rt.builtins-wasm32.a -o "$scratch/lua.wasm"

if [ "${1:-}" = "--check" ]; then
  if ! cmp "$scratch/lua.wasm" "$shipped/lua.wasm"; then
    echo "lua.wasm is not what its sources give: run packages/lua/build.sh and commit the result" >&2
    exit 1
  fi
  echo "lua.wasm: the committed bytes are what the sources give"
else
  install -m 644 "$scratch/lua.wasm" "$shipped/lua.wasm"
  node "$here/../../scripts/wasm-record.mjs" lua
fi

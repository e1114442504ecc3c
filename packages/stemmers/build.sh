#!/usr/bin/env bash
# Compiles Snowball's stemmers and src/ to WebAssembly, and installs the module in the server package.
#
#   build.sh           build, replace packages/server/wasm/stemmers.wasm and its record
#   build.sh --check   build in a temporary directory, compare with the committed bytes, change nothing
#
# The output depends only on Snowball's source, src/ and the compiler. README.md lists the Debian packages that
# reproduce the committed bytes. Set SNOWBALL_SOURCE to the path of Snowball's source archive. Otherwise the script
# downloads Debian's source package, which requires `deb-src` in apt's sources.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
shipped="$here/../server/wasm"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

archive="${SNOWBALL_SOURCE:-}"
if [ -z "$archive" ]; then
  (cd "$scratch" && apt-get source --download-only --quiet=2 snowball >/dev/null)
  archive="$scratch/snowball_2.2.0.orig.tar.gz"
fi
echo "425cdb5fba13a01db59a1713780f0662e984204f402d3dae1525bda9e6d30f1a  $archive" | sha256sum --check --quiet
tar --extract --gzip --file "$archive" --directory "$scratch" --strip-components=1
cp "$here/src/exports.c" "$scratch/runtime"
cd "$scratch/runtime"

LANGUAGES=(arabic armenian basque catalan danish dutch english finnish french german greek hindi hungarian indonesian
  irish italian lithuanian nepali norwegian portuguese romanian russian serbian spanish swedish tamil turkish yiddish)

# Snowball's compiler runs on this machine, and translates each algorithm to C.
nice clang-16 -w ../compiler/*.c -o ../snowball
for language in "${LANGUAGES[@]}"; do
  ../snowball "../algorithms/$language.sbl" -o "$language" -eprefix "${language}_" -utf8
  echo "LANGUAGE($language)" >>languages.h
done

names=(exports api utilities "${LANGUAGES[@]}")
nice clang-16 --target=wasm32-wasi -O2 -DNDEBUG -w -c "${names[@]/%/.c}"
wasm-ld-16 --no-entry --gc-sections --strip-all --stack-first -z stack-size=65536 \
  --initial-memory=$((1 << 20)) --max-memory=$((1 << 20)) --export=buffer \
  "${names[@]/%/.o}" -L/usr/lib/wasm32-wasi -lc -o stemmers.wasm

if [ "${1:-}" = "--check" ]; then
  if ! cmp stemmers.wasm "$shipped/stemmers.wasm"; then
    echo "stemmers.wasm is not what its sources give: run packages/stemmers/build.sh and commit the result" >&2
    exit 1
  fi
  echo "stemmers.wasm: the committed bytes are what the sources give"
else
  install -m 644 stemmers.wasm "$shipped/stemmers.wasm"
  node "$here/../../scripts/wasm-record.mjs" stemmers
fi

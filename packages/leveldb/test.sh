#!/usr/bin/env bash
# Runs LevelDB's own tests and our tests of the patches. They are compiled to WebAssembly from the module's sources,
# with assertions enabled, and run on one thread with in-memory files.
#
#   test.sh            all of them
#   test.sh NAME...    some: db_test, tolerate_corruption_test, ...
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
googletest="${GOOGLETEST_SOURCE:-/usr/src/googletest}"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

source "$here/source.sh"
unpack "$scratch/leveldb"

# All of LevelDB's tests, except those of parts that the module lacks: the POSIX and Windows Envs, and the C API.
PROGRAMS=(
  db/{autocompact,corruption,db,dbformat,fault_injection,filename,log,recovery,skiplist,version_edit,version_set,write_batch}_test
  helpers/memenv/memenv_test issues/issue{178,200,320}_test table/{filter_block,table}_test
  util/{arena,bloom,cache,coding,crc32c,env,hash,logging,no_destructor,status}_test
)
# These run a second time with Options::tolerate_corruption, prefix_bytes, wide_filters, LZ4 and frequent rewrites of
# the manifest.
DATABASE_PROGRAMS=(corruption_test db_test fault_injection_test recovery_test)

# These tests cannot run in this environment.
EXCLUDED=(
  # They need threads.
  DBTest.MultiThreaded EnvTest.StartThread 'SkipTest.Concurrent?'
  # The host locks the directory, not LevelDB.
  DBTest.DestroyOpenDB DBTest.Locking
  # It expects . and .. among a directory's files.
  DBTest.DestroyEmptyDir
)
# These expect behaviour that Options::tolerate_corruption changes. tolerate_corruption_test covers the new behaviour.
EXCLUDED_WITH_TOLERATE_CORRUPTION=(
  # Recovery ignores the writes after a corrupt log record, or after a gap between logs.
  CorruptionTest.Recovery RecoveryTest.MultipleLogFiles
  # Writes continue when a compaction cannot read a table.
  CorruptionTest.CompactionInputErrorParanoid
  # The database opens although a table is missing.
  DBTest.MissingSSTFile
)

# The flags of build.sh, but with assertions and less optimization.
flags=(--target=wasm32-wasi -std=c++17 -O1 -fno-exceptions -fno-rtti -msign-ext -mnontrapping-fptoint
  -isystem /usr/include/wasm32-wasi/c++/v1 -I"$scratch/leveldb" -I"$scratch/leveldb/include" -I"$here/src" -I"$here/test"
  -isystem "$googletest/googletest/include" -isystem "$googletest/googlemock/include"
  -I"$googletest/googletest" -I"$googletest/googlemock"
  -DGTEST_HAS_PTHREAD=0 -DGTEST_HAS_DEATH_TEST=0 -DGTEST_HAS_STREAM_REDIRECTION=0 -w)

printf '"%s"\n' "${flags[@]}" >"$scratch/flags"

pair() { printf '%s\n' "$@"; }
# compile [FLAG...]: reads pairs of lines, an object and its source.
compile() { xargs -d '\n' -P "$(nproc)" -n 2 nice clang++-16 "@$scratch/flags" "$@" -c -o; }

programs=("$here"/test/{tolerate_corruption,libc}_test "${PROGRAMS[@]/#/$scratch/leveldb/}")
if [ $# -gt 0 ]; then
  wanted=" $* "
  for i in "${!programs[@]}"; do
    [[ $wanted == *" ${programs[i]##*/} "* ]] || unset "programs[i]"
  done
  [ ${#programs[@]} -eq $# ] || { echo "test.sh: no such test among: $*" >&2; exit 1; }
fi

mkdir "$scratch/lib" "$scratch/tests"
{
  for file in "${LEVELDB_FILES[@]}" db/{dumpfile,repair} helpers/memenv/memenv util/testutil; do
    pair "$scratch/lib/${file//\//_}.o" "$scratch/leveldb/$file.cc"
  done
  for file in "${OUR_FILES[@]}"; do pair "$scratch/lib/our_$file.o" "$here/src/$file.cc"; done
  pair "$scratch/lib/test_env.o" "$here/test/env.cc"
  pair "$scratch/lib/gtest.o" "$googletest/googletest/src/gtest-all.cc"
  pair "$scratch/lib/gmock.o" "$googletest/googlemock/src/gmock-all.cc"
} | compile

# Precompiles googletest's headers. Parsing them for each test would take most of the build time.
echo '#include "gmock/gmock.h"' >"$scratch/headers.h"
nice clang++-16 "@$scratch/flags" -x c++-header "$scratch/headers.h" -o "$scratch/headers.pch"
for program in "${programs[@]}"; do pair "$scratch/tests/${program##*/}.o" "$program.cc"; done |
  compile -include-pch "$scratch/headers.pch"

failed=()
# run NAME TITLE FILTER: runs one test program, and prints its output only if it fails.
run() {
  # Node 20 crashes in long-running programs when V8 uses fast API calls for node:wasi. The product does not use WASI.
  if node --no-warnings --no-turbo-fast-api-calls "$here/test/run.mjs" "$scratch/tests/$1.wasm" --gtest_brief=1 "--gtest_filter=-$3" >"$scratch/output" 2>&1; then
    echo "ok      $2"
  else
    cat "$scratch/output"
    echo "FAILED  $2"
    failed+=("$2")
  fi
}
# joined WORD...: joins the words with colons, as googletest's filter expects.
joined() { local IFS=:; echo "$*"; }

for program in "${programs[@]}"; do
  name="${program##*/}"
  wasm-ld-16 --gc-sections --stack-first -z stack-size=1048576 --max-memory=$((1 << 30)) \
    --wrap=_ZN7leveldb3Env7DefaultEv --wrap=_ZN7leveldb7OptionsC1Ev --wrap=__imported_wasi_snapshot_preview1_fd_write \
    /usr/lib/wasm32-wasi/crt1.o "$scratch/tests/$name.o" "$scratch"/lib/*.o -L/usr/lib/wasm32-wasi -lc++ -lc++abi -lc -lm \
    /usr/lib/llvm-16/lib/clang/16/lib/wasi/libclang_rt.builtins-wasm32.a -o "$scratch/tests/$name.wasm"
  run "$name" "$name" "$(joined "${EXCLUDED[@]}")"
  if [[ " ${DATABASE_PROGRAMS[*]} " == *" $name "* ]]; then
    TOLERATE_CORRUPTION=1 run "$name" "$name with tolerate_corruption" "$(joined "${EXCLUDED[@]}" "${EXCLUDED_WITH_TOLERATE_CORRUPTION[@]}")"
  fi
done
[ ${#failed[@]} -eq 0 ] || { echo "test.sh: ${#failed[@]} failed" >&2; exit 1; }

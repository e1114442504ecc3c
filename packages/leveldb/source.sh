# Sourced by build.sh and test.sh. It fetches the sources of LevelDB and LZ4, patches LevelDB, and lists the files to compile.

# unpack DIRECTORY: extracts LevelDB 1.23 and applies patches/. Set LEVELDB_SOURCE to the path of the source archive.
# Otherwise it downloads Debian's source package, which requires `deb-src` in apt's sources.
unpack() {
  local archive="${LEVELDB_SOURCE:-}" patch
  mkdir -p "$1"
  if [ -z "$archive" ]; then
    (cd "$1" && apt-get source --download-only --quiet=2 leveldb=1.23-4 >/dev/null)
    archive="$1/leveldb_1.23.orig.tar.gz"
  fi
  echo "9a37f8a6174f09bd622bc723b55881dc541cd50747cbd08831c2a82d620f6d76  $archive" | sha256sum --check --quiet
  tar --extract --gzip --file "$archive" --directory "$1" --strip-components=1
  for patch in "$here"/patches/*.patch; do patch --silent --directory "$1" -p1 <"$patch"; done
  # Replaces LevelDB's multi-threaded port with the single-threaded one.
  cp "$here/src/port.h" "$1/port/port.h"
  unpack_lz4 "$1/lz4"
}

# unpack_lz4 DIRECTORY: extracts the block codec of LZ4 1.9.4, from LZ4_SOURCE or else from Debian's source package.
unpack_lz4() {
  local archive="${LZ4_SOURCE:-}"
  mkdir -p "$1"
  if [ -z "$archive" ]; then
    (cd "$1" && apt-get source --download-only --quiet=2 lz4=1.9.4-1 >/dev/null)
    archive="$1/lz4_1.9.4.orig.tar.gz"
  fi
  echo "0b0e3aa07c8c063ddf40b082bdf7e37a1562bda40a0ff5272957f3e987e0e54b  $archive" | sha256sum --check --quiet
  tar --extract --gzip --file "$archive" --directory "$1" --strip-components=2 lz4-1.9.4/lib/lz4.{c,h}
}

LEVELDB_FILES=(
  db/{builder,db_impl,db_iter,dbformat,filename,log_reader,log_writer,memtable,table_cache,version_edit,version_set,write_batch}
  table/{block,block_builder,filter_block,format,iterator,merger,table,table_builder,two_level_iterator}
  util/{arena,bloom,cache,coding,comparator,crc32c,env,filter_policy,hash,logging,options,status}
)
OUR_FILES=(compression corruption empty_ranges env exports full_compaction libc lz4 range_step reclaim sample whole_tables)

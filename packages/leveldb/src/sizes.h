// Estimates the uncompressed size of a key range from the indexes of the tables, without reading their data.
#pragma once
#include <cstdint>

#include "db/db_impl.h"
#include "db/memtable.h"

namespace leveldb {

class SizeEstimator {
 public:
  // Includes the memtables, and the old versions and tombstones that no compaction has dropped yet. At each end of the
  // range, the error is at most one block per table.
  static uint64_t BytesIn(DBImpl* db, const Range& range) {
    uint64_t bytes = 0;
    db->GetApproximateSizes(&range, 1, &bytes);
    return bytes + BytesIn(db->mem_, range) + BytesIn(db->imm_, range);
  }

 private:
  static uint64_t BytesIn(MemTable* table, const Range& range) {
    if (table == nullptr) return 0;
    uint64_t bytes = 0;
    Iterator* entries = table->NewIterator();
    entries->Seek(LookupKey(range.start, kMaxSequenceNumber).internal_key());
    for (; entries->Valid() && ExtractUserKey(entries->key()).compare(range.limit) < 0; entries->Next())
      bytes += entries->key().size() + entries->value().size();
    delete entries;
    return bytes;
  }
};

}  // namespace leveldb

// Frees the disk space of deleted and overwritten entries, one table at a time.
//
// LevelDB compacts when a level has grown, so deleting frees nothing until more is written. Reclaimer estimates from samples
// how much of a table is garbage: entries with a newer version, and tombstones with no older version left. It rewrites a table
// with enough garbage within its level. The estimate needs no record of past deletions, so a restart loses nothing.
#pragma once
#include <cstdint>

#include "db/db_impl.h"
#include "db/version_edit.h"

namespace leveldb {

class Reclaimer {
 public:
  enum Step {
    kIdle = 0,        // There is no work until the next write, compaction or snapshot release.
    kSampled = 1,     // A table was sampled and left unchanged.
    kRewritten = 2,   // A table was rewritten or removed.
    kNeedsFlush = 3,  // The memtable hides entries of a table, and must be written first: its log could be lost.
  };

  // `free_bytes` is the most that the step may write to the disk.
  Reclaimer(DBImpl* db, uint64_t free_bytes) : db_(db), free_bytes_(free_bytes) {}

  // Samples one table and rewrites it if that is worthwhile, yielding to reads and writes meanwhile. An I/O error
  // becomes the database's background error. A corrupt table is skipped, because reads and compactions report it.
  // REQUIRES: this is not a nested call (see port.h).
  Step Run();

 private:
  class Overlapping;

  // The first three fields are fractions of the table's bytes.
  struct Estimate {
    double garbage = 0;
    double hidden_by_memtable = 0;
    double needed_tombstones = 0;
    uint64_t largest_entry_bytes = 1;
  };

  bool PickTable();
  Step Handle();
  Overlapping FindOverlapping(bool newer) const;
  Status EstimateGarbage(Estimate* estimate);
  Status Rewrite(bool* fits);
  Status CopyLiveEntries(FileMetaData* output, bool* fits);
  void FlushIfWaiting();
  // Samples the table again after `writes` more entries or, if `blocked`, as soon as another table has been rewritten.
  void Postpone(uint64_t writes, bool blocked);

  DBImpl* const db_;
  const uint64_t free_bytes_;
  Version* version_ = nullptr;
  SequenceNumber sequence_ = 0;  // The last sequence number when the step began.
  FileMetaData* table_ = nullptr;
  int level_ = 0;
  bool has_rewritten_ = false;  // Also true if the rewrite was abandoned.
};

}  // namespace leveldb

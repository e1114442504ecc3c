// Frees the disk space of deleted and overwritten entries, one table at a time.
//
// LevelDB compacts when an LSM level has grown, so a deletion frees no space until more is written. Reclaimer
// estimates from samples how much of a table is garbage: entries with a newer version, and tombstones with no older
// version left. If there is enough garbage, it rewrites the table within its LSM level. The estimate needs no record of
// past deletions, so a restart loses nothing.
#pragma once
#include <cstdint>

#include "db/db_impl.h"
#include "db/version_edit.h"

namespace leveldb {

class Reclaimer {
 public:
  enum Step {
    // There is no work until the next write, compaction or snapshot release.
    kIdle = 0,
    // A table was sampled and left unchanged.
    kSampled = 1,
    // A table was rewritten or removed.
    kRewritten = 2,
    // The memtable shadows entries of the table, and the host must have it written to a table first. Until then, the
    // newer versions are only in the log, which could be lost.
    kNeedsMemtableWrite = 3,
  };

  // How the rewrite of a table has ended. Only kDone may have changed it.
  enum Outcome { kDone, kNoSpace, kBlockedBySnapshot, kFailed };

  // `free_bytes` is the most that the step may write to the disk. `effort` is 0, 1 or 2. The higher it is, the less
  // garbage a table needs in order to be rewritten. Each effort has its own schedule for sampling the tables.
  Reclaimer(DBImpl* db, uint64_t free_bytes, int effort);

  // Samples one table and rewrites it if that is worthwhile, yielding to reads and writes meanwhile. An I/O error
  // becomes the database's background error. A corrupt table is skipped, because reads and compactions report it.
  // REQUIRES: this is not a nested call (see port.h).
  Step Run();

  // The position of a sweep, which visits the tables that existed at its start in the order of their file numbers.
  struct SweepCursor {
    uint64_t visited = 0;
    uint64_t last = 0;
  };

  // Like Run(), but for use while writes go on. It visits the next table below LSM level 1, and rewrites it if half of
  // it is garbage. Compactions may never reach such a table, because the small tombstones that hide its values move
  // down only when their own level is full. It returns kIdle at the end of each sweep.
  Step Sweep(SweepCursor* cursor);

  // Like Run(), but for the given table, and also while snapshots are open. The table is rewritten if its compression
  // is not the database's, or if any sample is garbage.
  Outcome Compact(int level, FileMetaData* table);

  // The sequence number of the oldest snapshot at construction, or kMaxSequenceNumber if there was none.
  SequenceNumber oldest_snapshot() const { return oldest_snapshot_; }

 private:
  class OverlappingTables;

  // The first three fields are fractions of the table's bytes.
  struct Estimate {
    double garbage = 0;
    double shadowed_by_memtable = 0;  // Entries that become garbage once the memtable has been written to a table.
    double needed_tombstones = 0;     // Tombstones whose key still has an older version in another table.
    uint64_t largest_entry_bytes = 1;
  };

  bool MayRun() const;
  bool PickNextTable(SweepCursor* cursor);
  bool PickOldestTable();
  bool PickMostOverdueTable();
  Step ReclaimTable();
  OverlappingTables FindOverlapping(bool newer) const;
  Status EstimateGarbage(Estimate* estimate);
  Status Rewrite(bool compress, Outcome* outcome);
  Status CopyLiveEntries(const Options& options, FileMetaData* output, Outcome* outcome);
  void EndStep();
  void WriteImmutableMemtable();
  // Makes the table due for sampling after `writes` more entries. With `resample_after_rewrite`, it is also due as soon
  // as another table has been rewritten.
  void ScheduleNextSample(uint64_t writes, bool resample_after_rewrite);

  DBImpl* const db_;
  const uint64_t free_bytes_;
  const int effort_;
  const SequenceNumber oldest_snapshot_;
  const bool compresses_;
  Version* version_ = nullptr;
  SequenceNumber sequence_ = 0;  // The last sequence number when the step began.
  FileMetaData* table_ = nullptr;
  int level_ = 0;
  bool rewrite_started_ = false;
};

}  // namespace leveldb

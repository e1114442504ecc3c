// Adds and removes whole tables, which spares bulk data the log, the memtable and compactions.
#pragma once
#include <cstdint>

#include "db/db_impl.h"
#include "db/version_edit.h"
#include "empty_ranges.h"

namespace leveldb {

class WholeTables {
 public:
  WholeTables(DBImpl* db, EmptyRanges* empty_ranges) : db_(db), empty_ranges_(empty_ranges) {}

  // Ingest() may be a nested call (see port.h), but not while this is true.
  bool IngestMustWait() const;

  // Writes `puts`, which are records of a write batch, as one table below LSM level 1. It does so only if their keys
  // ascend, and the database has no entry in their range, not even a tombstone. The order of the LSM levels then does
  // not matter to them. They get the sequence number 0, because recovery takes a gap in the log's numbers for a loss.
  //
  // Returns false if it has not added the table. An I/O error becomes the database's background error.
  // REQUIRES: no write starts during the call.
  bool Ingest(const Slice& puts);

  // Returns the number of tables that Drop() can remove.
  int CountWithin(const Slice& from, const Slice& to) const;

  // Removes up to `tables_max` tables that lie entirely in [from, to), even if snapshots are open. Older versions of
  // their keys may reappear. It fails like Ingest().
  // REQUIRES: this is not a nested call.
  void Drop(const Slice& from, const Slice& to, int tables_max);

 private:
  bool MayHaveEntries(const Slice& first, const Slice& last) const;
  bool Overlaps(int level, const Slice& first, const Slice& last) const;
  int PickLevel(const Slice& first, const Slice& last, uint64_t bytes) const;
  int RemoveWithin(const Slice& from, const Slice& to, int tables_max, VersionEdit* edit) const;
  Status Build(Slice puts, FileMetaData* table) const;

  DBImpl* const db_;
  EmptyRanges* const empty_ranges_;
};

}  // namespace leveldb

// Gives all tables the database's current compression and removes their garbage, at an operator's request.
//
// LevelDB's CompactRange() may leave the deepest LSM level as it is, and needs free space for many tables at once. This
// class instead passes one table at a time to Reclaimer. Each step is atomic, so the work can end after any of them.
#pragma once
#include <cstdint>
#include <map>
#include <optional>

#include "db/db_impl.h"

namespace leveldb {

class FullCompaction {
 public:
  // The host reads this as an array of doubles.
  struct Progress {
    double tables_left = 0;  // Excludes the tables of the next two fields.
    double tables_without_space = 0;
    double corrupt_tables = 0;
    double bytes = 0;  // The size of all tables of the database.
  };

  // Takes on the tables that exist now. Those that regular compactions replace in the meantime count as done.
  explicit FullCompaction(DBImpl* db);

  // Handles one table, and writes at most `free_bytes`. Returns false if no table can be handled now. If some are
  // left, they wait for the release of a snapshot, or for paused compactions to resume.
  // REQUIRES: this is not a nested call (see port.h).
  bool Step(uint64_t free_bytes);

  Progress GetProgress() const;

 private:
  struct Pending {
    bool corrupt = false;
    // The table did not fit into this much space. It is tried again if there is much more.
    uint64_t too_little_space = 0;
    // The table waits while this is the oldest snapshot.
    std::optional<SequenceNumber> blocking_snapshot;
  };

  bool LacksSpace(const Pending& table) const { return free_bytes_ < table.too_little_space + table.too_little_space / 4; }

  DBImpl* const db_;
  std::map<uint64_t, Pending> pending_;  // By file number.
  uint64_t free_bytes_ = 0;
};

}  // namespace leveldb

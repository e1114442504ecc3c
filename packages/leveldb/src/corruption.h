// Collects the corrupt key ranges that a read or compaction encounters.
//
// The code that starts the operation puts a CorruptionCollector on its stack. The patched table code reports each
// corrupt block or table to the innermost collector, so LevelDB's functions in between need no extra parameter.
#pragma once
#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace leveldb {

// One corrupt block or table.
struct Corruption {
  std::string where;     // The file and offset, for messages. It also identifies the corruption.
  uint64_t table = 0;    // The table's number if all of it is unreadable, or 0 for one block.
  std::string from, to;  // The affected keys, [from, to). DBImpl::FillKeyRanges() sets them for a whole table.
};

class CorruptionCollector {
 public:
  // `skipped` holds the `where` of each known corruption that is to be treated as empty. It may be null.
  explicit CorruptionCollector(const std::set<std::string>* skipped = nullptr) : skipped_(skipped), outer_(current_) {
    current_ = this;
  }
  ~CorruptionCollector() { current_ = outer_; }
  CorruptionCollector(const CorruptionCollector&) = delete;
  CorruptionCollector& operator=(const CorruptionCollector&) = delete;

  // Reports a corruption to the innermost collector, if there is one. Returns true if the corruption is in `skipped`,
  // in which case the caller must treat the corrupt data as empty.
  static bool Report(const Corruption& corruption);

  // The reported corruptions, without duplicates and without the skipped ones.
  std::vector<Corruption> found;

 private:
  static CorruptionCollector* current_;
  const std::set<std::string>* const skipped_;
  CorruptionCollector* const outer_;  // Collectors nest, because a read can run while a compaction yields.
};

// Returns the file name and offset of the last read, which locate a corruption that has just been detected.
std::string LastReadLocation();

}  // namespace leveldb

// Collects the corrupt key ranges that a read or compaction encounters.
//
// The code that starts the operation puts a `Damages` object on its stack. The patched table code reports each corrupt
// block or table to the innermost such object, so LevelDB's functions in between need no extra parameter.
#pragma once
#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace leveldb {

// One corrupt block or table.
struct Damage {
  std::string where;     // The file and offset, for messages. It also identifies the corruption.
  uint64_t table = 0;    // The table's number if all of it is unreadable, or 0 for one block.
  std::string from, to;  // The affected keys, [from, to). DBImpl::FindKeys() sets them for a whole table.
};

class Damages {
 public:
  // `given_up` holds the `where` of each known corruption that is to be treated as empty. It may be null.
  explicit Damages(const std::set<std::string>* given_up = nullptr) : given_up_(given_up), outer_(current_) { current_ = this; }
  ~Damages() { current_ = outer_; }
  Damages(const Damages&) = delete;
  Damages& operator=(const Damages&) = delete;

  // Reports a corruption. Returns true if it is in `given_up`, in which case the caller skips the corrupt data.
  static bool Met(const Damage& damage);

  std::vector<Damage> list;

 private:
  static Damages* current_;
  const std::set<std::string>* const given_up_;
  Damages* const outer_;  // These objects nest, because a read can run while a compaction yields.
};

// Returns the file name and offset of the last read, which locate a corruption that has just been detected.
std::string LastRead();

}  // namespace leveldb

// What reads and compactions of tables met and could not read. LevelDB's tables say it where they find it; whoever began the
// read or compaction has an object of class Damages on its stack and learns which keys are concerned.
#pragma once
#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace leveldb {

struct Damage {
  std::string where;     // file and place, for people; no two damages have the same
  uint64_t table = 0;    // its number if all of it cannot be read: the manifest knows its keys; 0: a block
  std::string from, to;  // the keys concerned, `to` is not among them
};

class Damages {
 public:
  // `given_up`: what is known to be unreadable, and counts as empty. Null: nothing is.
  explicit Damages(const std::set<std::string>* given_up = nullptr) : given_up_(given_up), outer_(current_) { current_ = this; }
  ~Damages() { current_ = outer_; }
  Damages(const Damages&) = delete;
  Damages& operator=(const Damages&) = delete;

  // Called where the bytes are read. True: they are given up, and the caller goes on as if there had been none.
  static bool Met(const Damage& damage);

  std::vector<Damage> list;

 private:
  static Damages* current_;
  const std::set<std::string>* const given_up_;
  Damages* const outer_;  // A read may come in the middle of a compaction.
};

// The file that was read last, and where: the place of a damage that has just been found.
std::string LastRead();

}  // namespace leveldb

// A cache of key ranges in which reads have found only deleted rows, so that later reads can seek past them.
//
// Invariant: no key in a range exists at the range's sequence number or at any later one. A read adds only ranges in
// which it has met no entry newer than its snapshot, and every later put excludes its key. Compactions need not update
// the cache. They change which keys exist only if they skip corrupt data, and the host no longer uses those keys.
#pragma once
#include <string>
#include <vector>

#include "db/dbformat.h"

namespace leveldb {

class EmptyRanges {
 public:
  // Adds [from, to), and merges it with the ranges that it touches.
  void Add(std::string from, std::string to, SequenceNumber sequence);
  // Returns the end of the range around `key`, or null if none is known to be empty at `sequence`.
  const std::string* EndOfRangeAt(const Slice& key, SequenceNumber sequence);
  void Exclude(const Slice& key);
  // Removes the ranges that overlap [first, last].
  void Forget(const Slice& first, const Slice& last);
  void Clear() { ranges_.clear(); }

 private:
  // Beyond either limit, the least recently read range is evicted.
  static constexpr size_t kRangesMax = 4096, kKeyBytesMax = 1 << 20;

  // The first put splits a range, and further puts only shorten the two parts. Otherwise a range that is filled again
  // would break into so many parts that they would evict all others.
  enum KeptSide { kBoth, kLower, kUpper };

  struct Range {
    std::string from, to;
    SequenceNumber sequence;
    uint64_t last_use;
    KeptSide kept_side;

    size_t key_bytes() const { return from.size() + to.size(); }
  };
  using Position = std::vector<Range>::iterator;

  // Returns the range that contains `key`, or the end of `ranges_`.
  Position Find(const Slice& key);
  void Evict();

  std::vector<Range> ranges_;  // They are sorted and disjoint.
  size_t hint_ = 0;            // Where the last search ended. Keys mostly arrive in ascending order.
  uint64_t uses_ = 0;
};

}  // namespace leveldb

// One step of a range read. It ends the iterator at the range's upper bound, or after a fixed amount of work.
//
// The work is measured in bytes that the step reads but does not return: tombstones, hidden versions and unwanted
// values. The caller limits the rest. Long runs of such entries are added to EmptyRanges, and later steps seek past them.
#pragma once
#include <optional>
#include <string>

#include "empty_ranges.h"
#include "leveldb/iterator.h"

namespace leveldb {

class RangeStep {
 public:
  // `sequence` is that of the read's snapshot. No write may run during the step.
  RangeStep(EmptyRanges* cache, std::string from, std::string to, SequenceNumber sequence, uint64_t work_max)
      : cache_(cache), to_(std::move(to)), sequence_(sequence), work_max_(work_max), run_start_(std::move(from)) {}

  // The iterator calls these two. Skip() moves `entries` past an invisible entry, or returns false if the step ends.
  bool IsPastEnd(const Slice& key) const { return key.compare(to_) >= 0; }
  bool Skip(const ParsedInternalKey& entry, Iterator* entries);

  // The reader calls this for each visible row. Returns false if the step yields after that row.
  bool Visit(const Slice& key, size_t unwanted_bytes);
  // The reader calls this if the iterator has ended.
  void OnIteratorEnd();
  // Caches the empty ranges that the step has found. REQUIRES: the iterator has not failed to read any block.
  void SaveEmptyRanges();

  // If the step has yielded, this is the last key that it has covered. It need not be the key of a visible row.
  const std::optional<std::string>& yielded_after() const { return yielded_after_; }

 private:
  // The fixed work for an entry counts as this many bytes.
  static constexpr uint64_t kEntryBytes = 256;

  // A seek reads a block of every overlapping table, so it pays off only for a run of this much work.
  uint64_t seek_work() const { return work_max_ / 16; }
  void EndRunBefore(const Slice& key);
  void YieldAfter(std::string key);

  EmptyRanges* const cache_;
  const std::string to_;
  const SequenceNumber sequence_;
  const uint64_t work_max_;
  uint64_t work_ = 0;
  // The current run of keys that do not exist, either in the snapshot or later.
  std::string run_start_;
  uint64_t run_work_ = 0;
  std::vector<std::pair<std::string, std::string>> long_runs_;
  std::optional<std::string> yielded_after_;
};

}  // namespace leveldb

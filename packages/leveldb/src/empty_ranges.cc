#include "empty_ranges.h"

#include <algorithm>

namespace leveldb {

void EmptyRanges::Add(std::string from, std::string to, SequenceNumber sequence) {
  if (from >= to) return;
  const Position first =
      std::partition_point(ranges_.begin(), ranges_.end(), [&](const Range& range) { return range.to < from; });
  Position end = first;
  for (; end != ranges_.end() && end->from <= to; ++end) {
    // A read within a known range must not raise its sequence number, or older snapshots could no longer use it.
    if (end->from <= from && to <= end->to) {
      end->last_use = ++uses_;
      end->kept_side = kBoth;
      return;
    }
    if (end->from < from) from = end->from;
    if (end->to > to) to = end->to;
    sequence = std::max(sequence, end->sequence);
  }
  ranges_.insert(ranges_.erase(first, end), {std::move(from), std::move(to), sequence, ++uses_, kBoth});
  Evict();
}

const std::string* EmptyRanges::EndOfRangeAt(const Slice& key, SequenceNumber sequence) {
  const Position range = Find(key);
  return range != ranges_.end() && range->sequence <= sequence ? &range->to : nullptr;
}

void EmptyRanges::Exclude(const Slice& key) {
  Position range = Find(key);
  if (range == ranges_.end()) return;
  Range lower = {range->from, key.ToString(), range->sequence, range->last_use, kLower};
  Range upper = {key.ToString() + '\0', range->to, range->sequence, range->last_use, kUpper};
  const bool keeps_lower = range->kept_side != kUpper && lower.from < lower.to;
  const bool keeps_upper = range->kept_side != kLower && upper.from < upper.to;
  if (keeps_lower && keeps_upper) {
    *range = std::move(upper);
    ranges_.insert(range, std::move(lower));
    Evict();
  } else if (keeps_lower || keeps_upper) {
    const size_t bytes_before = range->key_bytes();
    *range = std::move(keeps_lower ? lower : upper);
    // Ranges with short keys cannot exceed the limit by themselves, so most puts save the pass over all ranges.
    if (range->key_bytes() > std::max(bytes_before, kKeyBytesMax / kRangesMax)) Evict();
  } else {
    ranges_.erase(range);
  }
}

void EmptyRanges::Forget(const Slice& first, const Slice& last) {
  const auto overlaps = [&](const Range& range) { return first.compare(range.to) < 0 && last.compare(range.from) >= 0; };
  ranges_.erase(std::remove_if(ranges_.begin(), ranges_.end(), overlaps), ranges_.end());
}

EmptyRanges::Position EmptyRanges::Find(const Slice& key) {
  const auto is_before = [&](const Range& range) { return key.compare(range.to) >= 0; };
  const size_t count = ranges_.size();
  if (hint_ > count || (hint_ > 0 && !is_before(ranges_[hint_ - 1])) || (hint_ < count && is_before(ranges_[hint_])))
    hint_ = std::partition_point(ranges_.begin(), ranges_.end(), is_before) - ranges_.begin();
  return hint_ < count && key.compare(ranges_[hint_].from) >= 0 ? ranges_.begin() + hint_ : ranges_.end();
}

void EmptyRanges::Evict() {
  size_t bytes = 0;
  for (const Range& range : ranges_) bytes += range.key_bytes();
  while (ranges_.size() > kRangesMax || bytes > kKeyBytesMax) {
    const Position oldest = std::min_element(
        ranges_.begin(), ranges_.end(), [](const Range& one, const Range& other) { return one.last_use < other.last_use; });
    bytes -= oldest->key_bytes();
    ranges_.erase(oldest);
  }
}

}  // namespace leveldb

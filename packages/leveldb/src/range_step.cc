#include "range_step.h"

namespace leveldb {

bool RangeStep::Skip(const ParsedInternalKey& entry, Iterator* entries) {
  const uint64_t work = kEntryBytes + entry.user_key.size() + entries->value().size();
  work_ += work;
  run_work_ += work;
  const bool is_newer = entry.sequence > sequence_;
  if (is_newer) EndRunBefore(entry.user_key);
  if (work_ >= work_max_) {
    std::string key = entry.user_key.ToString();
    if (is_newer) {
      // The next step begins after this key, so this one must still reach the version that the snapshot sees.
      entries->Seek(InternalKey(key, sequence_, kValueTypeForSeek).Encode());
      ParsedInternalKey next;
      if (!entries->Valid() || !ParseInternalKey(entries->key(), &next) || next.user_key == key) return true;
    }
    YieldAfter(std::move(key));
    return false;
  }
  // Compactions may have removed most entries of a cached range, so the first few are passed one by one.
  const std::string* end = run_work_ >= seek_work() / 16 ? cache_->EndOfRangeAt(entry.user_key, sequence_) : nullptr;
  if (end == nullptr) {
    entries->Next();
    return true;
  }
  work_ += seek_work();
  run_work_ += seek_work();
  if (IsPastEnd(*end)) return false;
  entries->Seek(InternalKey(*end, kMaxSequenceNumber, kValueTypeForSeek).Encode());
  return true;
}

bool RangeStep::Visit(const Slice& key, size_t unwanted_bytes) {
  EndRunBefore(key);
  work_ += unwanted_bytes;
  if (work_ >= work_max_) YieldAfter(key.ToString());
  return !yielded_after_;
}

void RangeStep::OnIteratorEnd() {
  if (!yielded_after_) EndRunBefore(to_);
}

void RangeStep::SaveEmptyRanges() {
  for (auto& [from, to] : long_runs_) cache_->Add(std::move(from), std::move(to), sequence_);
}

void RangeStep::EndRunBefore(const Slice& key) {
  if (run_work_ >= seek_work()) long_runs_.emplace_back(run_start_, key.ToString());
  run_start_.assign(key.data(), key.size()).push_back('\0');
  run_work_ = 0;
}

void RangeStep::YieldAfter(std::string key) {
  EndRunBefore(key + '\0');
  yielded_after_ = std::move(key);
}

}  // namespace leveldb

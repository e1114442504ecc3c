#include "corruption.h"

namespace leveldb {

CorruptionCollector* CorruptionCollector::current_ = nullptr;

bool CorruptionCollector::Report(const Corruption& corruption) {
  if (current_ == nullptr) return false;
  if (current_->skipped_ != nullptr && current_->skipped_->count(corruption.where) > 0) return true;
  for (const Corruption& known : current_->found)
    if (known.where == corruption.where) return false;
  current_->found.push_back(corruption);
  return false;
}

}  // namespace leveldb

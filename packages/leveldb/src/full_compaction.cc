#include "full_compaction.h"

#include "db/version_set.h"
#include "reclaim.h"

namespace leveldb {

FullCompaction::FullCompaction(DBImpl* db) : db_(db) {
  for (const std::vector<FileMetaData*>& files : db_->versions_->current()->files_)
    for (const FileMetaData* file : files) pending_.try_emplace(file->number);
}

bool FullCompaction::Step(uint64_t free_bytes) {
  free_bytes_ = free_bytes;
  if (!db_->bg_error_.ok() || !db_->pending_corruptions_.empty()) return false;
  Reclaimer reclaimer(db_, free_bytes, 1);
  // Old tables come first, because a tombstone becomes garbage only after the older versions of its key are gone.
  for (int level = config::kNumLevels - 1; level >= 0; --level) {
    FileMetaData* oldest = nullptr;
    for (FileMetaData* file : db_->versions_->current()->files_[level]) {
      const auto found = pending_.find(file->number);
      if (found == pending_.end()) continue;
      const Pending& table = found->second;
      if (table.corrupt || LacksSpace(table) || table.blocking_snapshot == reclaimer.oldest_snapshot()) continue;
      if (oldest == nullptr || file->number < oldest->number) oldest = file;
    }
    if (oldest == nullptr) continue;
    const auto table = pending_.find(oldest->number);
    switch (reclaimer.Compact(level, oldest)) {
      case Reclaimer::kDone: pending_.erase(table); break;
      case Reclaimer::kNoSpace: table->second.too_little_space = free_bytes + 1; break;
      case Reclaimer::kBlockedBySnapshot: table->second.blocking_snapshot = reclaimer.oldest_snapshot(); break;
      case Reclaimer::kFailed: table->second.corrupt = true; break;
    }
    return true;
  }
  return false;
}

FullCompaction::Progress FullCompaction::GetProgress() const {
  Progress progress;
  for (const std::vector<FileMetaData*>& files : db_->versions_->current()->files_) {
    for (const FileMetaData* file : files) {
      progress.bytes += file->file_size;
      const auto found = pending_.find(file->number);
      if (found == pending_.end()) continue;
      if (found->second.corrupt) ++progress.corrupt_tables;
      else if (LacksSpace(found->second)) ++progress.tables_without_space;
      else ++progress.tables_left;
    }
  }
  return progress;
}

}  // namespace leveldb

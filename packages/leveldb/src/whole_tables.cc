#include "whole_tables.h"

#include <climits>
#include <memory>

#include "corruption.h"
#include "db/filename.h"
#include "db/table_cache.h"
#include "db/version_set.h"
#include "leveldb/table_builder.h"
#include "util/mutexlock.h"

namespace leveldb {
namespace {

// Each compaction of LSM level 0 rewrites all of LSM level 1.
constexpr int kFirstIngestedLevel = 2;
constexpr int kNoLevel = -1;

bool ReadPut(Slice* puts, Slice* key, Slice* value) {
  if (puts->empty() || (*puts)[0] != kTypeValue) return false;
  puts->remove_prefix(1);
  return GetLengthPrefixedSlice(puts, key) && GetLengthPrefixedSlice(puts, value);
}

// Returns false unless there are only puts, in strictly ascending order.
bool FindBounds(Slice puts, Slice* first, Slice* last) {
  Slice key, value;
  if (!ReadPut(&puts, first, &value)) return false;
  for (*last = *first; !puts.empty(); *last = key)
    if (!ReadPut(&puts, &key, &value) || key.compare(*last) <= 0) return false;
  return true;
}

}  // namespace

bool WholeTables::IngestMustWait() const {
  // The LSM level of an immutable memtable's table is chosen from the tables that existed when it was begun.
  return db_->bg_error_.ok() && (db_->imm_ != nullptr || db_->versions_->IsWritingManifest());
}

bool WholeTables::Ingest(const Slice& puts) {
  Slice first, last;
  if (!db_->bg_error_.ok() || !FindBounds(puts, &first, &last) || MayHaveEntries(first, last)) return false;
  const int level = PickLevel(first, last, puts.size());
  if (level == kNoLevel) return false;
  // The number need not be in `pending_outputs_`, because only reads run until the manifest lists the table.
  FileMetaData table;
  table.number = db_->versions_->NewFileNumber();
  table.smallest = InternalKey(first, 0, kTypeValue);
  table.largest = InternalKey(last, 0, kTypeValue);
  Status status = Build(puts, &table);

  MutexLock lock(&db_->mutex_);
  const uint64_t manifest = db_->versions_->ManifestFileNumber();
  VersionEdit edit;
  edit.AddFile(level, table);
  if (status.ok()) status = db_->versions_->LogAndApply(&edit, &db_->mutex_);
  if (!status.ok()) db_->RecordBackgroundError(status);
  empty_ranges_->Forget(first, last);
  if (db_->versions_->ManifestFileNumber() != manifest) db_->RemoveObsoleteFiles();
  return status.ok();
}

bool WholeTables::MayHaveEntries(const Slice& first, const Slice& last) const {
  CorruptionCollector corruptions;
  ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  SequenceNumber sequence;
  uint32_t seed;
  const std::unique_ptr<Iterator> entries(db_->NewInternalIterator(options, &sequence, &seed));
  entries->Seek(InternalKey(first, kMaxSequenceNumber, kValueTypeForSeek).Encode());
  if (!entries->status().ok() || !corruptions.found.empty()) return true;
  return entries->Valid() && ExtractUserKey(entries->key()).compare(last) <= 0;
}

// Returns whether a table of the LSM level spans a part of the range, or may do so after the running compaction.
bool WholeTables::Overlaps(int level, const Slice& first, const Slice& last) const {
  if (db_->versions_->current()->OverlapInLevel(level, &first, &last)) return true;
  const Compaction* running = db_->RunningCompaction();
  if (running == nullptr || running->level() + 1 != level) return false;
  bool starts_before = false, ends_after = false;
  for (int which = 0; which < 2; ++which) {
    for (int i = 0; i < running->num_input_files(which); ++i) {
      starts_before |= running->input(which, i)->smallest.user_key().compare(last) <= 0;
      ends_after |= running->input(which, i)->largest.user_key().compare(first) >= 0;
    }
  }
  return starts_before && ends_after;
}

// Picks the first LSM level that stays half empty, so that no compaction becomes due. A deeper one would keep later
// tombstones from meeting their rows. No table directly above may span the range, because its compaction would rewrite
// all ingested tables at once.
int WholeTables::PickLevel(const Slice& first, const Slice& last, uint64_t bytes) const {
  double limit = db_->options_.level1_bytes;
  for (int level = kFirstIngestedLevel; level < config::kNumLevels; ++level) {
    limit *= 10;
    const bool has_room = level == config::kNumLevels - 1 || db_->versions_->NumLevelBytes(level) + bytes <= limit / 2;
    if (has_room && !Overlaps(level, first, last) && !Overlaps(level - 1, first, last)) return level;
  }
  return kNoLevel;
}

Status WholeTables::Build(Slice puts, FileMetaData* table) const {
  WritableFile* created = nullptr;
  Status status = db_->env_->NewWritableFile(TableFileName(db_->dbname_, table->number), &created);
  if (!status.ok()) return status;
  const std::unique_ptr<WritableFile> file(created);
  TableBuilder builder(db_->options_, created);
  std::string entry;
  for (Slice key, value; ReadPut(&puts, &key, &value); entry.clear()) {
    AppendInternalKey(&entry, ParsedInternalKey(key, 0, kTypeValue));
    builder.Add(entry, value);
  }
  status = builder.Finish();
  table->SetSizes(builder);
  if (status.ok()) status = file->Sync();
  if (status.ok()) status = file->Close();
  if (!status.ok()) return status;
  // As in a compaction, a new table that cannot be opened counts as a failed write, not as corruption.
  CorruptionCollector corruptions;
  status = std::unique_ptr<Iterator>(db_->table_cache_->NewIterator(ReadOptions(), table->number, table->file_size))->status();
  // Nobody reads the table yet, so it must not displace those that clients read.
  db_->table_cache_->Evict(table->number);
  return status.IsCorruption() ? Status::IOError("a new table cannot be read", status.ToString()) : status;
}

int WholeTables::CountWithin(const Slice& from, const Slice& to) const {
  VersionEdit unused;
  return RemoveWithin(from, to, INT_MAX, &unused);
}

void WholeTables::Drop(const Slice& from, const Slice& to, int tables_max) {
  MutexLock lock(&db_->mutex_);
  VersionEdit edit;
  if (RemoveWithin(from, to, tables_max, &edit) == 0) return;
  const Status status = db_->versions_->LogAndApply(&edit, &db_->mutex_);
  if (!status.ok()) db_->RecordBackgroundError(status);
  empty_ranges_->Forget(from, to);
  db_->RemoveObsoleteFiles();
}

int WholeTables::RemoveWithin(const Slice& from, const Slice& to, int tables_max, VersionEdit* edit) const {
  // The report of a paused compaction refers to its tables.
  if (!db_->bg_error_.ok() || !db_->pending_corruptions_.empty()) return 0;
  int count = 0;
  std::vector<FileMetaData*> files;
  for (int level = config::kNumLevels - 1; level >= 0; --level) {
    db_->versions_->current()->GetOverlappingInputs(level, nullptr, nullptr, &files);
    for (const FileMetaData* file : files) {
      if (file->smallest.user_key().compare(from) < 0 || file->largest.user_key().compare(to) >= 0) continue;
      edit->RemoveFile(level, file->number);
      if (++count == tables_max) return count;
    }
  }
  return count;
}

}  // namespace leveldb

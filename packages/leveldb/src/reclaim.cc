#include "reclaim.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <type_traits>
#include <vector>

#include "corruption.h"
#include "db/filename.h"
#include "db/memtable.h"
#include "db/table_cache.h"
#include "db/version_set.h"
#include "leveldb/table_builder.h"
#include "sample.h"
#include "util/mutexlock.h"

namespace leveldb {
namespace {

struct Effort {
  // A table is rewritten once this fraction of it is garbage.
  double garbage_fraction_min;
  // At that fraction, at least eight of the samples are expected to be garbage.
  int samples;
};
// These write at most about 3, 15 and 127 bytes for each byte that they free.
constexpr Effort kEfforts[] = {{1.0 / 4, 64}, {1.0 / 16, 128}, {1.0 / 128, 1024}};
static_assert(std::size(kEfforts) == std::extent_v<decltype(FileMetaData::next_sample_sequence)>);

// A sweep writes at most about one byte for each byte that it frees.
constexpr double kSweepGarbageFractionMin = 1.0 / 2;
// The levels above this one are small, and compactions rewrite them often.
constexpr int kFirstSweptLevel = 2;

// A corrupt table is sampled again after this many entries have been written.
constexpr uint64_t kWritesAfterCorruption = 100000;

std::unique_ptr<Iterator> OpenTable(TableCache* cache, const FileMetaData& file, Table** table = nullptr) {
  ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  return std::unique_ptr<Iterator>(cache->NewIterator(options, file.number, file.file_size, table));
}

// Looks up keys in a sorted list of non-overlapping tables. The keys must be passed in ascending order, so that no
// block is read twice.
class SortedRun {
 public:
  SortedRun(TableCache* cache, std::vector<FileMetaData*> files) : cache_(cache), files_(std::move(files)) {}

  // Returns whether the key has a version, of which the newest is not after `sequence_max`.
  // Sets `status` if a table cannot be read. The result is meaningless in that case.
  bool Contains(const LookupKey& lookup, Status* status, SequenceNumber sequence_max) {
    const Slice key = lookup.user_key();
    for (; at_ < files_.size() && files_[at_]->largest.user_key().compare(key) < 0; ++at_) entries_.reset();
    if (at_ == files_.size() || key.compare(files_[at_]->smallest.user_key()) < 0) return false;
    if (entries_ == nullptr) entries_ = OpenTable(cache_, *files_[at_], &table_);
    if (IsBefore(key)) {
      if (table_ != nullptr && table_->RulesOut(lookup.internal_key())) return false;
      // Try the next entry before seeking. If a whole range was deleted, it is usually the match.
      if (entries_->Valid()) entries_->Next();
      if (IsBefore(key)) entries_->Seek(lookup.internal_key());
      if (status->ok()) *status = entries_->status();
    }
    if (!entries_->Valid() || ExtractUserKey(entries_->key()) != key) return false;
    return DecodeFixed64(entries_->key().data() + key.size()) >> 8 <= sequence_max;
  }

 private:
  bool IsBefore(const Slice& key) const { return !entries_->Valid() || ExtractUserKey(entries_->key()).compare(key) < 0; }

  TableCache* cache_;
  std::vector<FileMetaData*> files_;
  size_t at_ = 0;
  std::unique_ptr<Iterator> entries_;
  Table* table_ = nullptr;
};

}  // namespace

// The tables that may hold newer versions of a table's keys, or those that may hold older ones.
class Reclaimer::OverlappingTables {
 public:
  void Add(SortedRun run) { runs_.push_back(std::move(run)); }

  bool Contains(const LookupKey& key, Status* status, SequenceNumber sequence_max = kMaxSequenceNumber) {
    return std::any_of(runs_.begin(), runs_.end(), [&](SortedRun& run) { return run.Contains(key, status, sequence_max); });
  }

 private:
  std::vector<SortedRun> runs_;
};

Reclaimer::Reclaimer(DBImpl* db, uint64_t free_bytes, int effort)
    : db_(db),
      free_bytes_(free_bytes),
      effort_(effort),
      oldest_snapshot_(db->snapshots_.empty() ? kMaxSequenceNumber : db->snapshots_.oldest()->sequence_number()),
      compresses_(db->options_.compression == kLZ4Compression) {}

bool Reclaimer::MayRun() const {
  // An open snapshot may need old versions. A snapshot that is opened during the step needs only the newest version of
  // each key in the tables, which is kept.
  return db_->bg_error_.ok() && db_->pending_corruptions_.empty() && db_->snapshots_.empty();
}

Reclaimer::Step Reclaimer::Run() {
  MutexLock lock(&db_->mutex_);
  version_ = db_->versions_->current();
  sequence_ = db_->versions_->LastSequence();
  if (!MayRun() || !(effort_ == 0 ? PickOldestTable() : PickMostOverdueTable())) return kIdle;
  version_->Ref();
  const Step step = ReclaimTable();
  EndStep();
  return step;
}

Reclaimer::Step Reclaimer::Sweep(SweepCursor* cursor) {
  MutexLock lock(&db_->mutex_);
  version_ = db_->versions_->current();
  sequence_ = db_->versions_->LastSequence();
  if (!MayRun() || !PickNextTable(cursor)) return kIdle;
  version_->Ref();
  CorruptionCollector corruptions(&db_->skipped_corruptions_);
  Estimate estimate;
  Status status = EstimateGarbage(&estimate);
  Outcome outcome = kNoSpace;
  if (status.ok() && estimate.garbage >= kSweepGarbageFractionMin && (1 - estimate.garbage) * table_->file_size <= free_bytes_)
    status = Rewrite(compresses_ || table_->compressed, &outcome);
  if (!status.ok() && !status.IsCorruption()) db_->RecordBackgroundError(status);
  EndStep();
  return status.ok() && outcome == kDone ? kRewritten : kSampled;
}

Reclaimer::Outcome Reclaimer::Compact(int level, FileMetaData* table) {
  MutexLock lock(&db_->mutex_);
  version_ = db_->versions_->current();
  sequence_ = db_->versions_->LastSequence();
  level_ = level;
  table_ = table;
  version_->Ref();
  CorruptionCollector corruptions(&db_->skipped_corruptions_);
  const bool converts = table->compressed != compresses_;
  Estimate estimate;
  Status status = converts ? Status::OK() : EstimateGarbage(&estimate);
  Outcome outcome = kDone;
  if (status.ok() && (converts || estimate.garbage > 0)) status = Rewrite(compresses_, &outcome);
  if (!status.ok() && !status.IsCorruption()) db_->RecordBackgroundError(status);
  EndStep();
  return status.ok() ? outcome : kFailed;
}

void Reclaimer::EndStep() {
  version_->Unref();
  // Removes the rewritten table, or an abandoned output.
  if (rewrite_started_) db_->RemoveObsoleteFiles();
  db_->MaybeScheduleCompaction();
}

// Picks the next table of the sweep. If none is left, it moves the cursor to the start of a new sweep.
bool Reclaimer::PickNextTable(SweepCursor* cursor) {
  uint64_t newest = 0;
  for (int level = kFirstSweptLevel; level < config::kNumLevels; ++level) {
    for (FileMetaData* file : version_->files_[level]) {
      newest = std::max(newest, file->number);
      if (file->number <= cursor->visited || file->number > cursor->last) continue;
      if (table_ != nullptr && table_->number < file->number) continue;
      table_ = file;
      level_ = level;
    }
  }
  if (table_ == nullptr) *cursor = {0, newest};
  else cursor->visited = table_->number;
  return table_ != nullptr;
}

// Picks the oldest table that is due for sampling, starting at the deepest LSM level. Old tables come first, because a
// tombstone becomes garbage only after the older versions of its key have been removed.
bool Reclaimer::PickOldestTable() {
  for (level_ = config::kNumLevels - 1; level_ >= 0; --level_) {
    for (FileMetaData* file : version_->files_[level_]) {
      if (file->next_sample_sequence[effort_] <= sequence_ && (table_ == nullptr || file->number < table_->number))
        table_ = file;
    }
    if (table_ != nullptr) return true;
  }
  return false;
}

// Picks the table that has been due for longest. At a higher effort, a few writes make a table due again, so the
// oldest tables would starve the others.
bool Reclaimer::PickMostOverdueTable() {
  SequenceNumber earliest = sequence_ + 1;
  for (int level = config::kNumLevels - 1; level >= 0; --level) {
    for (FileMetaData* file : version_->files_[level]) {
      if (file->next_sample_sequence[effort_] >= earliest) continue;
      earliest = file->next_sample_sequence[effort_];
      table_ = file;
      level_ = level;
    }
  }
  return table_ != nullptr;
}

// Samples the picked table, and rewrites it if it has enough garbage.
Reclaimer::Step Reclaimer::ReclaimTable() {
  // Collects the corruptions that this step encounters, and skips those that compactions have been told to skip.
  CorruptionCollector corruptions(&db_->skipped_corruptions_);
  const double garbage_min = kEfforts[effort_].garbage_fraction_min;
  Estimate estimate;
  Status status = EstimateGarbage(&estimate);
  const double garbage = estimate.garbage + estimate.shadowed_by_memtable;
  if (status.ok() && garbage < garbage_min) {
    // Each new write turns at most one entry of this table into garbage, which bounds how soon it can reach the
    // threshold.
    const double missing_bytes = (garbage_min - garbage) * table_->file_size;
    ScheduleNextSample(missing_bytes / estimate.largest_entry_bytes,
                       garbage + estimate.needed_tombstones >= garbage_min);
    return kSampled;
  }
  if (status.ok()) {
    const bool needs_memtable_write = estimate.shadowed_by_memtable > 0;
    if (needs_memtable_write && db_->mem_->ApproximateMemoryUsage() <= free_bytes_) return kNeedsMemtableWrite;
    const bool fits = estimate.garbage >= garbage_min && (1 - estimate.garbage) * table_->file_size <= free_bytes_;
    Outcome outcome = kNoSpace;
    // A compressed table stays compressed, because it could otherwise grow.
    if (fits) status = Rewrite(compresses_ || table_->compressed, &outcome);
    if (status.ok() && outcome == kDone) return kRewritten;
    if (status.ok()) ScheduleNextSample(1, true);
  }
  if (status.IsCorruption()) ScheduleNextSample(kWritesAfterCorruption, false);
  else if (!status.ok()) db_->RecordBackgroundError(status);
  return kSampled;
}

void Reclaimer::ScheduleNextSample(uint64_t writes, bool resample_after_rewrite) {
  table_->next_sample_sequence[effort_] = sequence_ + std::max<uint64_t>(writes, 1);
  table_->resample_after_rewrite[effort_] = resample_after_rewrite;
}

Reclaimer::OverlappingTables Reclaimer::FindOverlapping(bool newer) const {
  OverlappingTables overlapping;
  for (int level = newer ? 0 : level_; level <= (newer ? level_ : config::kNumLevels - 1); ++level) {
    std::vector<FileMetaData*> run;
    for (FileMetaData* file : version_->files_[level]) {
      if (file == table_ || file->largest.user_key().compare(table_->smallest.user_key()) < 0 ||
          file->smallest.user_key().compare(table_->largest.user_key()) > 0) {
        continue;
      }
      if (level == level_) {
        // Beyond level 0, the versions of one key may span neighbouring tables, newest first.
        const bool is_newer =
            level == 0 ? file->number > table_->number : db_->internal_comparator_.Compare(file->smallest, table_->smallest) < 0;
        if (is_newer != newer) continue;
      }
      if (level == 0) overlapping.Add(SortedRun(db_->table_cache_, {file}));
      else run.push_back(file);
    }
    if (!run.empty()) overlapping.Add(SortedRun(db_->table_cache_, std::move(run)));
  }
  return overlapping;
}

Status Reclaimer::EstimateGarbage(Estimate* estimate) {
  MemTable* const memtable = db_->mem_;
  memtable->Ref();
  db_->mutex_.Unlock();
  const int count = kEfforts[effort_].samples;
  std::vector<Sample> samples;
  Table* table = nullptr;
  const std::unique_ptr<Iterator> table_pin = OpenTable(db_->table_cache_, *table_, &table);
  Status status = table == nullptr ? table_pin->status() : SampleTable(*table, count, table_->number, &samples);
  OverlappingTables newer = FindOverlapping(true), older = FindOverlapping(false);
  std::string value;
  for (const Sample& sample : samples) {
    const LookupKey key(sample.user_key, kMaxSequenceNumber);
    Status deleted;
    double* fraction = nullptr;
    if (sample.superseded || newer.Contains(key, &status)) fraction = &estimate->garbage;
    else if (sample.tombstone)
      fraction = older.Contains(key, &status) ? &estimate->needed_tombstones : &estimate->garbage;
    else if (memtable->Get(key, &value, &deleted)) fraction = &estimate->shadowed_by_memtable;
    if (fraction != nullptr) *fraction += 1.0 / count;
    estimate->largest_entry_bytes = std::max(estimate->largest_entry_bytes, sample.bytes);
  }
  db_->mutex_.Lock();
  memtable->Unref();
  return status;
}

// Replaces the table with a copy that has no garbage. It leaves the table unchanged unless `*outcome` is kDone.
//
// In level 0, reads prefer the table with the higher file number. The output may get a higher number than all existing
// tables, because it shares no key with those that are newer than its input. The number is allocated first, so that
// tables which are written from memtables in the meantime still count as newer.
Status Reclaimer::Rewrite(bool compress, Outcome* outcome) {
  Options options = db_->options_;
  options.compression = compress ? kLZ4Compression : kNoCompression;
  rewrite_started_ = true;
  FileMetaData output;
  output.number = db_->versions_->NewFileNumber();
  db_->pending_outputs_.insert(output.number);
  db_->mutex_.Unlock();
  Status status = CopyLiveEntries(options, &output, outcome);
  db_->mutex_.Lock();
  if (status.ok()) status = db_->bg_error_;
  if (status.ok() && *outcome == kDone) {
    VersionEdit edit;
    edit.RemoveFile(level_, table_->number);
    if (output.file_size > 0) edit.AddFile(level_, output);
    status = db_->versions_->LogAndApply(&edit, &db_->mutex_);
    // Record the error before the output leaves `pending_outputs_`, so that it is not deleted. The manifest may refer
    // to it even though the write failed.
    if (!status.ok()) db_->RecordBackgroundError(status);
    for (const std::vector<FileMetaData*>& files : version_->files_) {
      for (FileMetaData* file : files) {
        for (size_t effort = 0; effort < std::size(kEfforts); ++effort) {
          SequenceNumber& next = file->next_sample_sequence[effort];
          if (file->resample_after_rewrite[effort]) next = std::min(next, sequence_);
        }
      }
    }
  }
  db_->pending_outputs_.erase(output.number);
  return status;
}

// Writes the entries that are not garbage to a new table. Leaves `output->file_size` at 0 if there are none.
Status Reclaimer::CopyLiveEntries(const Options& options, FileMetaData* output, Outcome* outcome) {
  *outcome = kDone;
  OverlappingTables newer = FindOverlapping(true), older = FindOverlapping(false);
  const std::unique_ptr<Iterator> entries = OpenTable(db_->table_cache_, *table_);
  std::unique_ptr<WritableFile> file;
  std::unique_ptr<TableBuilder> builder;
  std::string previous;
  // All snapshots see the previous entry, so that none needs an older version of its key.
  bool previous_hides = false;
  Status status;
  for (entries->SeekToFirst(); entries->Valid() && entries->status().ok(); entries->Next()) {
    WriteImmutableMemtable();
    ParsedInternalKey entry;
    if (!ParseInternalKey(entries->key(), &entry)) status = Status::Corruption("a table holds a malformed key");
    if (!status.ok()) break;
    if (previous_hides && entry.user_key == Slice(previous)) continue;
    previous_hides = entry.sequence <= oldest_snapshot_;
    previous.assign(entry.user_key.data(), entry.user_key.size());
    const LookupKey key(entry.user_key, kMaxSequenceNumber);
    if (newer.Contains(key, &status, oldest_snapshot_)) continue;
    if (entry.type == kTypeDeletion && entry.sequence <= oldest_snapshot_ && !older.Contains(key, &status)) continue;
    // A snapshot needs this version, but in level 0 the output would take precedence over the newer one.
    if (level_ == 0 && oldest_snapshot_ != kMaxSequenceNumber && newer.Contains(key, &status)) *outcome = kBlockedBySnapshot;
    const uint64_t bytes = builder == nullptr ? 0 : builder->EstimatedFinalSize();
    if (bytes + entries->key().size() + entries->value().size() > free_bytes_) *outcome = kNoSpace;
    if (!status.ok() || *outcome != kDone) break;
    if (builder == nullptr) {
      WritableFile* created = nullptr;
      status = db_->env_->NewWritableFile(TableFileName(db_->dbname_, output->number), &created);
      if (!status.ok()) break;
      file.reset(created);
      builder.reset(new TableBuilder(options, created));
      output->smallest.DecodeFrom(entries->key());
    }
    output->largest.DecodeFrom(entries->key());
    builder->Add(entries->key(), entries->value());
    status = builder->status();
  }
  if (status.ok()) status = entries->status();
  if (builder == nullptr) return status;
  if (!status.ok() || *outcome != kDone) {
    builder->Abandon();
    return status;
  }
  status = builder->Finish();
  output->SetSizes(*builder);
  if (status.ok()) status = file->Sync();
  if (status.ok()) status = file->Close();
  if (!status.ok()) return status;
  // As in a compaction, a new table that cannot be opened counts as a failed write, not as corruption.
  CorruptionCollector output_corruptions;
  status = OpenTable(db_->table_cache_, *output)->status();
  return status.IsCorruption() ? Status::IOError("a new table cannot be read", status.ToString()) : status;
}

// A write that arrived during the rewrite may be waiting for the immutable memtable to be written to a table.
void Reclaimer::WriteImmutableMemtable() {
  if (!db_->has_imm_.load(std::memory_order_relaxed)) return;
  MutexLock lock(&db_->mutex_);
  if (db_->imm_ != nullptr && db_->bg_error_.ok()) db_->CompactMemTable();
}

}  // namespace leveldb

// The functions that the host calls. Each instance of the module holds one database.
//
// The host writes variable-length input to the buffer `input`, after it has called reserveInput(). It reads
// variable-length output from the buffer `output`, which is valid until the next call. Integers in both buffers are
// 32-bit little-endian. A function that can fail returns a ResultCode, and leaves the error message in `output`.
#include <cstring>
#include <memory>

#include "corruption.h"
#include "db/db_impl.h"
#include "db/version_set.h"
#include "db/write_batch_internal.h"
#include "full_compaction.h"
#include "leveldb/cache.h"
#include "leveldb/filter_policy.h"
#include "lz4/lz4.h"
#include "module.h"
#include "range_step.h"
#include "read_gate.h"
#include "reclaim.h"
#include "sizes.h"
#include "whole_tables.h"

#define EXPORT(name) __attribute__((export_name(name)))
using namespace leveldb;

namespace {

DBImpl* db = nullptr;
std::string output;
// The write batch that the host is filling.
std::unique_ptr<WriteBatch> batch;
std::unique_ptr<FullCompaction> full_compaction;
EmptyRanges empty_ranges;

enum ResultCode { kOk = 0, kCorrupt = 1, kFailed = 2 };

int ToResultCode(const Status& status) {
  if (status.ok()) return kOk;
  output = status.ToString();
  return status.IsCorruption() || status.IsNotFound() ? kCorrupt : kFailed;
}

enum RangeEnd { kComplete = 0, kMoreRows = 1, kYielded = 2 };

// getMany() returns these instead of a value's length.
constexpr uint32_t kAbsent = 0xffffffff, kUnreadable = 0xfffffffe, kNotRead = 0xfffffffd;

uint32_t ReadUint32(const char* at) {
  uint32_t value;
  std::memcpy(&value, at, 4);
  return value;
}
void SetOutput(size_t at, uint32_t value) { std::memcpy(&output[at], &value, 4); }
void AppendOutput(uint32_t value) { output.append(reinterpret_cast<char*>(&value), 4); }
void AppendOutput(const std::string& bytes) {
  AppendOutput(bytes.size());
  output += bytes;
}

ReadOptions MakeReadOptions(const Snapshot* snapshot, bool fill_cache) {
  ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = fill_cache;
  options.snapshot = snapshot;
  return options;
}

}  // namespace

extern "C" {

EXPORT("reserveInput") char* ReserveInput(size_t n) {
  input.resize(n);
  return input.data();
}
EXPORT("output") const char* Output() { return output.data(); }
EXPORT("outputSize") size_t OutputSize() { return output.size(); }

// Input: the path. Output: an error message, or a description of the writes that recovery found missing from the logs.
EXPORT("open")
int Open(size_t path_size, size_t block_cache_bytes, size_t memtable_bytes, size_t table_bytes, int max_open_files,
         size_t table_cache_bytes, int bloom_bits, int prefix_bytes, size_t manifest_rewrite_bytes) {
  Options options;
  options.create_if_missing = true;
  options.paranoid_checks = true;
  options.tolerate_corruption = true;
  // Recovery writes tables, and the host does not know yet whether they may be compressed.
  options.compression = kNoCompression;
  options.write_buffer_size = memtable_bytes;
  options.max_file_size = table_bytes;
  // Seek compactions assume that searching a table which lacks the key costs a disk seek. With Bloom filters, the cost
  // is about a microsecond, so only one read in 256 is counted.
  options.gets_per_seek = 256;
  options.wide_filters = true;
  options.max_open_files = max_open_files;
  options.table_cache_bytes = table_cache_bytes;
  options.prefix_bytes = prefix_bytes;
  options.manifest_rewrite_bytes = manifest_rewrite_bytes;
  options.block_cache = NewLRUCache(block_cache_bytes);
  options.filter_policy = NewBloomFilterPolicy(bloom_bits);
  DB* opened = nullptr;
  const Status status = DB::Open(options, std::string(input.data(), path_size), &opened);
  db = static_cast<DBImpl*>(opened);
  if (status.ok()) output = db->LostWrites();
  return ToResultCode(status);
}

EXPORT("close") void Close() {
  delete db;
  db = nullptr;
  empty_ranges.Clear();
}

EXPORT("hasBackgroundWork") int HasBackgroundWork() { return IsScheduled(); }
// Runs one scheduled background task. Fails if this or an earlier task has failed, after which all writes fail too.
EXPORT("runBackgroundWork") int RunBackgroundWork() {
  RunScheduled();
  return ToResultCode(db->BackgroundError());
}

// Runs one step of reclaiming disk space (see reclaim.h), and fails like runBackgroundWork().
// Output: the Reclaimer::Step.
EXPORT("reclaim") int Reclaim(double free_bytes, int effort) {
  const Reclaimer::Step step = Reclaimer(db, static_cast<uint64_t>(free_bytes), effort).Run();
  output.clear();
  AppendOutput(step);
  return ToResultCode(db->BackgroundError());
}

// Like reclaim(), for one step of Reclaimer::Sweep().
EXPORT("sweep") int Sweep(double free_bytes) {
  static Reclaimer::SweepCursor cursor;
  const Reclaimer::Step step = Reclaimer(db, static_cast<uint64_t>(free_bytes), 0).Sweep(&cursor);
  output.clear();
  AppendOutput(step);
  return ToResultCode(db->BackgroundError());
}

// See full_compaction.h.
EXPORT("beginFullCompaction") void BeginFullCompaction() { full_compaction = std::make_unique<FullCompaction>(db); }
// Fails like runBackgroundWork(). Output: whether a table was handled.
EXPORT("stepFullCompaction") int StepFullCompaction(double free_bytes) {
  const bool handled = full_compaction->Step(static_cast<uint64_t>(free_bytes));
  output.clear();
  AppendOutput(handled);
  return ToResultCode(db->BackgroundError());
}
// Output: the FullCompaction::Progress.
EXPORT("fullCompactionProgress") void FullCompactionProgress() {
  const FullCompaction::Progress progress = full_compaction->GetProgress();
  output.assign(reinterpret_cast<const char*>(&progress), sizeof progress);
}

// See db_impl.h for the functions that only forward to DBImpl.
EXPORT("writeWouldWait") int WriteWouldWait(int rotate) { return db->WriteWouldWait(rotate); }

// Allocates a write batch of `n` bytes, and returns the address at which the host fills it in LevelDB's own format.
EXPORT("newBatch") char* NewBatch(size_t n) {
  batch = std::make_unique<WriteBatch>();
  return WriteBatchInternal::ResizeContents(batch.get(), n);
}

// Writes and frees the write batch of newBatch(). See WriteOptions::as_table.
EXPORT("write") int Write(int as_table) {
  const std::unique_ptr<WriteBatch> updates = std::move(batch);
  WriteOptions options;
  options.sync = !as_table;
  options.as_table = as_table;
  options.empty_ranges = &empty_ranges;
  return ToResultCode(db->Write(options, updates.get()));
}

// See whole_tables.h.
EXPORT("ingestMustWait") int IngestMustWait() { return WholeTables(db, &empty_ranges).IngestMustWait(); }
// Fails like runBackgroundWork(). Output: whether the table was added.
EXPORT("ingest") int Ingest(const char* puts, size_t n) {
  const bool added = WholeTables(db, &empty_ranges).Ingest(Slice(puts, n));
  output.clear();
  AppendOutput(added);
  return ToResultCode(db->BackgroundError());
}
// Input: both keys.
EXPORT("countTables") int CountTables(size_t from_size) {
  return WholeTables(db, &empty_ranges).CountWithin(input.substr(0, from_size), input.substr(from_size));
}
// Input: both keys. Fails like runBackgroundWork().
EXPORT("dropTables") int DropTables(size_t from_size, int tables_max) {
  WholeTables(db, &empty_ranges).Drop(input.substr(0, from_size), input.substr(from_size), tables_max);
  return ToResultCode(db->BackgroundError());
}

// These two need no database. They convert the input to or from one LZ4 block, and return the length of the result at
// the start of the output. It is not positive if the input is corrupt, or if the result would exceed `bytes_max`.
EXPORT("compress") int Compress(size_t bytes_max) {
  if (output.size() < bytes_max) output.resize(bytes_max);
  return LZ4_compress_default(input.data(), output.data(), input.size(), bytes_max);
}
EXPORT("decompress") int Decompress(size_t bytes_max) {
  if (output.size() < bytes_max) output.resize(bytes_max);
  return LZ4_decompress_safe(input.data(), output.data(), input.size(), bytes_max);
}

EXPORT("setCompactionPolicy") void SetCompactionPolicy(int tables, int tables_max, size_t level1_bytes) {
  db->SetCompactionPolicy(tables, tables_max, level1_bytes);
}
EXPORT("setCompression") void SetCompression(int on) { db->SetCompression(on ? kLZ4Compression : kNoCompression); }
EXPORT("rotate") int Rotate() { return ToResultCode(db->Rotate()); }
EXPORT("currentLog") double CurrentLog() { return static_cast<double>(db->CurrentLog()); }
EXPORT("oldestLog") double OldestLog() { return static_cast<double>(db->OldestLog()); }

EXPORT("backgroundReadBytes") double BackgroundReadBytes() { return background_read_bytes; }

// Output, as doubles: the level of the running compaction or -1, the size of its input, the number of tables in
// level 0, and the size of each level.
EXPORT("lsmState") void LsmState() {
  const Compaction* running = db->RunningCompaction();
  double state[3 + config::kNumLevels] = {-1};
  if (running != nullptr) {
    state[0] = running->level();
    for (int which = 0; which < 2; ++which)
      for (int i = 0; i < running->num_input_files(which); ++i) state[1] += running->input(which, i)->uncompressed_size();
  }
  state[2] = db->Versions().NumLevelFiles(0);
  for (int level = 0; level < config::kNumLevels; ++level) state[3 + level] = db->Versions().NumLevelBytes(level);
  output.assign(reinterpret_cast<const char*>(state), sizeof state);
}

// Reads several keys. Once the values total `bytes_max`, the remaining keys are reported as kNotRead.
// Input: {length, key} for each key.
// Output: the length of each value, then the values, then the location of the first corruption, if any.
// The output is empty if the host has refused a read (see read_gate.h).
EXPORT("getMany") int GetMany(uint32_t count, uint32_t bytes_max) {
  static std::string value;
  in_read = true;
  CorruptionCollector corruptions;
  output.assign(4 * count, 0);
  ReadGate gate;
  ReadOptions options = MakeReadOptions(nullptr, true);
  options.gate = &gate;
  const char* at = input.data();
  for (uint32_t i = 0; i < count; ++i) {
    uint32_t length = kNotRead;
    if (i == 0 || output.size() - 4 * count + gate.refused_value_bytes < bytes_max) {
      const uint32_t n = ReadUint32(at), refusals = gate.refusals;
      const Status status = db->Get(options, Slice(at + 4, n), &value);
      at += 4 + n;
      if (gate.refusals > refusals) continue;
      if (!status.ok() && !status.IsNotFound() && !status.IsCorruption()) {
        in_read = false;
        return ToResultCode(status);
      }
      if (status.ok()) output += value;
      length = status.ok() ? value.size() : status.IsNotFound() ? kAbsent : kUnreadable;
    }
    std::memcpy(&output[4 * i], &length, 4);
  }
  in_read = false;
  if (!corruptions.found.empty()) output += corruptions.found[0].where;
  if (gate.refusals > 0) output.clear();
  return kOk;
}

// Reads the rows in [from, to), until it reaches `rows_max` or `bytes_max`, or yields at `work_max` (range_step.h).
// Input: both keys.
// Output, in this order:
// - the number of rows, the RangeEnd, and the length of the location below
// - {key length, value length, key, value} for each row
// - the location of a corruption in the range, which is empty if there is none
// - if the read has yielded, the key after which it continues
EXPORT("range")
int GetRange(size_t from_size, size_t to_size, uint32_t rows_max, uint32_t bytes_max, int with_values,
             const Snapshot* snapshot, uint32_t work_max) {
  in_read = true;
  CorruptionCollector corruptions;
  output.assign(12, 0);
  const std::string from(input, 0, from_size), to(input, from_size, to_size);
  const SequenceNumber sequence =
      snapshot == nullptr ? db->Versions().LastSequence() : static_cast<const SnapshotImpl*>(snapshot)->sequence_number();
  RangeStep step(&empty_ranges, from, to, sequence, work_max);
  ReadOptions options = MakeReadOptions(snapshot, false);
  options.step = &step;
  Iterator* rows = db->NewIterator(options);
  uint32_t count = 0, bytes = 0;
  bool more = false;
  for (rows->Seek(from); rows->Valid(); rows->Next()) {
    const bool continues = step.Visit(rows->key(), with_values ? 0 : rows->value().size());
    if (count == rows_max || bytes >= bytes_max) {
      more = true;
      break;
    }
    const Slice key = rows->key(), value = with_values ? rows->value() : Slice();
    AppendOutput(key.size());
    AppendOutput(value.size());
    output.append(key.data(), key.size());
    output.append(value.data(), value.size());
    ++count;
    bytes += key.size() + value.size();
    if (!continues) break;
  }
  if (!rows->Valid()) step.OnIteratorEnd();
  const Status status = rows->status();
  if (status.ok() && corruptions.found.empty()) step.SaveEmptyRanges();
  delete rows;
  in_read = false;
  if (!status.ok() && corruptions.found.empty()) return ToResultCode(status);
  // The iterator may have read corrupt blocks outside the range. Only a corruption that overlaps it is reported.
  db->FillKeyRanges(&corruptions.found);
  std::string where;
  for (const Corruption& corruption : corruptions.found)
    if (corruption.from < to && from < corruption.to) where = corruption.where;
  output += where;
  const RangeEnd end = more ? kMoreRows : step.yielded_after() ? kYielded : kComplete;
  if (end == kYielded) output += *step.yielded_after();
  SetOutput(0, count);
  SetOutput(4, end);
  SetOutput(8, where.size());
  return kOk;
}

// Input: {length, first key, length, end key} for each range. Output: the estimated bytes of each range, as doubles.
EXPORT("rangeSizes") void RangeSizes(uint32_t count) {
  in_read = true;
  CorruptionCollector corruptions;
  output.clear();
  const char* at = input.data();
  for (uint32_t i = 0; i < count; ++i) {
    const Slice from(at + 4, ReadUint32(at));
    at += 4 + from.size();
    const Slice to(at + 4, ReadUint32(at));
    at += 4 + to.size();
    const double bytes = SizeEstimator::BytesIn(db, Range(from, to));
    output.append(reinterpret_cast<const char*>(&bytes), sizeof bytes);
  }
  in_read = false;
}

EXPORT("snapshot") const Snapshot* GetSnapshot() { return db->GetSnapshot(); }
EXPORT("releaseSnapshot") void ReleaseSnapshot(const Snapshot* snapshot) { db->ReleaseSnapshot(snapshot); }

// Returns the number of corruptions that have paused compactions. They stay paused until resumeCompactions().
// Output: {from, to, location} for each, with a length before each field.
EXPORT("pendingCorruptions") int PendingCorruptions() {
  std::vector<Corruption> corruptions = db->PendingCorruptions();
  db->FillKeyRanges(&corruptions);
  output.clear();
  for (const Corruption& corruption : corruptions) {
    AppendOutput(corruption.from);
    AppendOutput(corruption.to);
    AppendOutput(corruption.where);
  }
  return corruptions.size();
}
EXPORT("resumeCompactions") void ResumeCompactions() { db->ResumeCompactions(); }
}

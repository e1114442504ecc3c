// The functions that the host calls. Each instance of the module holds one database.
//
// The host writes variable-length input to the buffer `room`, after it has called reserve(). It reads variable-length
// output from the buffer `out`, which is valid until the next call. Integers in both buffers are 32-bit little-endian.
#include <cstring>
#include <memory>

#include "damage.h"
#include "db/db_impl.h"
#include "db/write_batch_internal.h"
#include "leveldb/cache.h"
#include "leveldb/filter_policy.h"
#include "module.h"
#include "reclaim.h"
#include "sizes.h"

#define EXPORT(name) __attribute__((export_name(name)))
using namespace leveldb;

namespace {

DBImpl* db = nullptr;
std::string out;
// The write batch that the host is filling.
std::unique_ptr<WriteBatch> batch;

enum Code { kOk = 0, kDamaged = 1, kFailed = 2 };

int CodeOf(const Status& status) {
  if (status.ok()) return kOk;
  out = status.ToString();
  return status.IsCorruption() || status.IsNotFound() ? kDamaged : kFailed;
}

// getMany() returns these instead of a value's length.
constexpr uint32_t kAbsent = 0xffffffff, kUnreadable = 0xfffffffe, kNotRead = 0xfffffffd;

uint32_t Number(const char* at) {
  uint32_t value;
  std::memcpy(&value, at, 4);
  return value;
}
void Set(size_t at, uint32_t value) { std::memcpy(&out[at], &value, 4); }
void Add(uint32_t value) { out.append(reinterpret_cast<char*>(&value), 4); }
void Add(const std::string& bytes) {
  Add(bytes.size());
  out += bytes;
}

ReadOptions Reading(const Snapshot* snapshot, bool fill_cache) {
  ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = fill_cache;
  options.snapshot = snapshot;
  return options;
}

}  // namespace

extern "C" {

EXPORT("reserve") char* Reserve(size_t n) {
  room.resize(n);
  return room.data();
}
EXPORT("out") const char* Out() { return out.data(); }
EXPORT("outSize") size_t OutSize() { return out.size(); }

// Input: the path. Output: an error message, or a description of the writes that recovery found missing from the logs.
EXPORT("open")
int Open(size_t path, size_t cache, size_t memtable, size_t table, int files, size_t table_cache, int bloom_bits, int prefix) {
  Options options;
  options.create_if_missing = true;
  options.paranoid_checks = true;
  options.survives_damage = true;
  options.compression = kNoCompression;
  options.write_buffer_size = memtable;
  options.max_file_size = table;
  // LevelDB assumes that each table which lacks the key costs a disk seek, and compacts such tables early. With filters
  // the cost is about a microsecond, so only one read in 256 is counted.
  options.gets_per_seek = 256;
  options.wide_filters = true;
  options.max_open_files = files;
  options.table_cache_bytes = table_cache;
  options.prefix_bytes = prefix;
  options.block_cache = NewLRUCache(cache);
  options.filter_policy = NewBloomFilterPolicy(bloom_bits);
  DB* opened = nullptr;
  const Status status = DB::Open(options, std::string(room.data(), path), &opened);
  db = static_cast<DBImpl*>(opened);
  if (status.ok()) out = db->LostAtOpen();
  return CodeOf(status);
}

EXPORT("close") void Close() {
  delete db;
  db = nullptr;
}

EXPORT("scheduled") int Scheduled() { return IsScheduled(); }
// Runs one scheduled background task. Fails if this or an earlier task has failed, after which all writes fail too.
EXPORT("background") int Background() {
  RunScheduled();
  return CodeOf(db->BackgroundError());
}

// Runs one step of reclaiming disk space (see reclaim.h). Output: the Reclaimer::Step. Fails like background().
EXPORT("reclaim") int Reclaim(double free_bytes) {
  const Reclaimer::Step step = Reclaimer(db, static_cast<uint64_t>(free_bytes)).Run();
  out.clear();
  Add(step);
  return CodeOf(db->BackgroundError());
}

EXPORT("writeWouldWait") int WriteWouldWait(int rotate) { return db->WriteWouldWait(rotate); }

// Allocates a write batch of `n` bytes, and returns the address at which the host fills it in LevelDB's own format.
EXPORT("newBatch") char* NewBatch(size_t n) {
  batch = std::make_unique<WriteBatch>();
  return WriteBatchInternal::ResizeContents(batch.get(), n);
}

// Writes and frees the write batch of newBatch().
EXPORT("write") int Write(int as_table) {
  const std::unique_ptr<WriteBatch> updates = std::move(batch);
  WriteOptions options;
  options.sync = !as_table;
  options.as_table = as_table;
  return CodeOf(db->Write(options, updates.get()));
}

EXPORT("setCompactionPolicy") void SetCompactionPolicy(int tables, int tables_max, size_t first_level) { db->SetCompactionPolicy(tables, tables_max, first_level); }
EXPORT("rotate") int Rotate() { return CodeOf(db->Rotate()); }
EXPORT("currentLog") double CurrentLog() { return static_cast<double>(db->CurrentLog()); }
EXPORT("oldestLog") double OldestLog() { return static_cast<double>(db->OldestLog()); }

// Reads several keys. Once the values total `bytes_max`, the remaining keys are reported as kNotRead.
// Input: {length, key} for each key.
// Output: the length of each value, then the values, then the location of the first corruption, if any.
EXPORT("getMany") int GetMany(uint32_t count, uint32_t bytes_max) {
  static std::string value;
  reading = true;
  Damages damages;
  out.assign(4 * count, 0);
  const ReadOptions options = Reading(nullptr, true);
  const char* at = room.data();
  for (uint32_t next = 0; next < count; ++next) {
    uint32_t length = kNotRead;
    if (next == 0 || out.size() - 4 * count < bytes_max) {
      const uint32_t n = Number(at);
      const Status status = db->Get(options, Slice(at + 4, n), &value);
      at += 4 + n;
      if (!status.ok() && !status.IsNotFound() && !status.IsCorruption()) {
        reading = false;
        return CodeOf(status);
      }
      if (status.ok()) out += value;
      length = status.ok() ? value.size() : status.IsNotFound() ? kAbsent : kUnreadable;
    }
    std::memcpy(&out[4 * next], &length, 4);
  }
  reading = false;
  if (!damages.list.empty()) out += damages.list[0].where;
  return kOk;
}

// Reads the rows in [from, to), until it reaches `rows_max` or `bytes_max`.
// Input: both keys.
// Output: the number of rows, whether more rows follow, the length of a corruption's location (0 if there is none),
// then {key length, value length, key, value} for each row, then that location.
EXPORT("range")
int GetRange(size_t from_size, size_t to_size, uint32_t rows_max, uint32_t bytes_max, int values, const Snapshot* snapshot) {
  reading = true;
  Damages damages;
  out.assign(12, 0);
  const std::string from(room, 0, from_size), to(room, from_size, to_size);
  Iterator* rows = db->NewIterator(Reading(snapshot, false));
  uint32_t count = 0, bytes = 0;
  bool more = false;
  for (rows->Seek(from); rows->Valid() && rows->key().compare(to) < 0; rows->Next()) {
    if (count == rows_max || bytes >= bytes_max) {
      more = true;
      break;
    }
    const Slice key = rows->key(), value = values ? rows->value() : Slice();
    Add(key.size());
    Add(value.size());
    out.append(key.data(), key.size());
    out.append(value.data(), value.size());
    ++count;
    bytes += key.size() + value.size();
  }
  const Status status = rows->status();
  delete rows;
  reading = false;
  if (!status.ok() && damages.list.empty()) return CodeOf(status);
  // The iterator may have read corrupt blocks outside the range. Only a corruption that overlaps it is reported.
  db->FindKeys(&damages.list);
  std::string where;
  for (const Damage& damage : damages.list)
    if (damage.from < to && from < damage.to) where = damage.where;
  out += where;
  Set(0, count);
  Set(4, more);
  Set(8, where.size());
  return kOk;
}

// Input: {length, first key, length, end key} for each range. Output: the estimated bytes of each range, as doubles.
EXPORT("rangeSizes") void RangeSizes(uint32_t count) {
  reading = true;
  Damages damages;
  out.clear();
  const char* at = room.data();
  for (uint32_t next = 0; next < count; ++next) {
    const Slice from(at + 4, Number(at));
    at += 4 + from.size();
    const Slice to(at + 4, Number(at));
    at += 4 + to.size();
    const double bytes = SizeEstimator::BytesIn(db, Range(from, to));
    out.append(reinterpret_cast<const char*>(&bytes), sizeof bytes);
  }
  reading = false;
}

EXPORT("snapshot") const Snapshot* GetSnapshot() { return db->GetSnapshot(); }
EXPORT("release") void Release(const Snapshot* snapshot) { db->ReleaseSnapshot(snapshot); }

// Returns the number of corruptions that have paused compactions until resume().
// Output: {from, to, location} for each, with a length before each field.
EXPORT("unreadable") int Unreadable() {
  std::vector<Damage> damages = db->Unreadable();
  db->FindKeys(&damages);
  out.clear();
  for (const Damage& damage : damages) {
    Add(damage.from);
    Add(damage.to);
    Add(damage.where);
  }
  return damages.size();
}
EXPORT("resume") void Resume() { db->Resume(); }
}

#include "sample.h"

#include <algorithm>
#include <memory>

#include "leveldb/env.h"
#include "table/format.h"
#include "util/coding.h"
#include "util/hash.h"

namespace leveldb {
namespace {

// A block ends with the entry that takes it past 4 KiB. This many bytes therefore hold all of its keys, unless the last
// key is very long.
constexpr uint64_t kBlockStartBytes = 8 << 10;

BlockHandle HandleAt(const Iterator& index) {
  BlockHandle handle;
  Slice value = index.value();
  if (!handle.DecodeFrom(&value).ok()) {
    handle.set_offset(0);
    handle.set_size(0);
  }
  return handle;
}

// Finds the entry that contains byte `offset` of a block. `block_start` holds the first bytes of the block.
// `previous` is the index key of the preceding block. Its user key equals this block's first one only if the versions
// of that key span both blocks.
bool FindEntry(const Slice& block_start, uint64_t offset, std::string previous, Sample* sample) {
  const char* const limit = block_start.data() + block_start.size();
  std::string key;
  bool found = false;
  for (uint64_t at = 0; at <= offset && at < block_start.size();) {
    uint32_t shared, unshared, value_bytes;
    const char* next = GetVarint32Ptr(block_start.data() + at, limit, &shared);
    if (next != nullptr) next = GetVarint32Ptr(next, limit, &unshared);
    if (next != nullptr) next = GetVarint32Ptr(next, limit, &value_bytes);
    if (next == nullptr || shared > key.size() || unshared > static_cast<size_t>(limit - next)) return false;
    key.resize(shared);
    key.append(next, unshared);
    ParsedInternalKey parsed;
    // The restart array after the last entry starts with four zero bytes, which parse as an empty key. An offset in
    // that array selects the last entry.
    if (!ParseInternalKey(key, &parsed)) break;
    const uint64_t end = static_cast<uint64_t>(next - block_start.data()) + unshared + value_bytes;
    const bool superseded = previous.size() >= 8 && ExtractUserKey(previous) == parsed.user_key;
    *sample = {parsed.user_key.ToString(), end - at, parsed.type == kTypeDeletion, superseded};
    found = true;
    previous = key;
    at = end;
  }
  return found;
}

Status SampleBlock(const Table& table, const BlockHandle& block, uint64_t offset, const std::string& previous,
                   std::vector<Sample>* samples) {
  for (uint64_t bytes = std::min(block.size(), kBlockStartBytes);; bytes = block.size()) {
    const std::unique_ptr<char[]> scratch(new char[bytes]);
    Slice block_start;
    const Status status = table.file()->Read(block.offset(), bytes, &block_start, scratch.get());
    if (!status.ok()) return status;
    Sample sample;
    const bool found = FindEntry(block_start, offset, previous, &sample);
    if (found) samples->push_back(std::move(sample));
    if (found || bytes == block.size()) return Status::OK();
  }
}

}  // namespace

Status SampleTable(const Table& table, int count, uint32_t seed, std::vector<Sample>* samples) {
  const std::unique_ptr<Iterator> index(table.NewIndexIterator());
  index->SeekToLast();
  if (!index->Valid()) return index->status();
  const uint64_t data_bytes = HandleAt(*index).offset() + HandleAt(*index).size();
  std::string previous;
  index->SeekToFirst();
  for (int part = 0; part < count; ++part) {
    // Sample a random offset in each part, so that a regular pattern of deleted keys cannot fall between the samples.
    const double within = Hash(reinterpret_cast<const char*>(&part), sizeof part, seed) / 4294967296.0;
    const uint64_t offset = static_cast<uint64_t>((part + within) / count * data_bytes);
    BlockHandle block;
    for (; index->Valid(); index->Next()) {
      block = HandleAt(*index);
      if (offset < block.offset() + block.size() + kBlockTrailerSize) break;
      previous.assign(index->key().data(), index->key().size());
    }
    if (!index->Valid()) break;
    const Status status = SampleBlock(table, block, offset - block.offset(), previous, samples);
    if (!status.ok()) return status;
  }
  return index->status();
}

}  // namespace leveldb

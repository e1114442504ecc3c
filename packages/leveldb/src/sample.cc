#include "sample.h"

#include <algorithm>
#include <memory>

#include "compression.h"
#include "leveldb/env.h"
#include "table/format.h"
#include "util/coding.h"
#include "util/hash.h"

namespace leveldb {
namespace {

// A block ends with the entry that takes it past 4 KiB. This many bytes therefore hold all of its keys, unless the last
// key is very long.
constexpr uint64_t kBlockStartBytes = 8 << 10;

IndexValue BlockAt(const Iterator& index) {
  IndexValue block;
  if (!block.DecodeFrom(index.value()).ok()) {
    block.handle.set_offset(0);
    block.handle.set_size(0);
  }
  return block;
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

Status SampleBlock(const Table& table, const IndexValue& block, uint64_t offset, const std::string& previous,
                   std::vector<Sample>* samples) {
  const uint64_t size = block.uncompressed_size();
  if (block.handle.size() == 0) return Status::OK();
  const double expansion = static_cast<double>(size) / block.handle.size();
  for (uint64_t wanted = std::min(size, kBlockStartBytes);; wanted = size) {
    const uint64_t bytes = std::min(wanted, block.handle.size());
    const std::unique_ptr<char[]> scratch(new char[bytes]);
    Slice block_start;
    const Status status = table.file()->Read(block.handle.offset(), bytes, &block_start, scratch.get());
    if (!status.ok()) return status;
    std::string decompressed;
    if (block.saved > 0) {
      decompressed = DecompressBlockStart(block_start, wanted);
      block_start = decompressed;
    }
    Sample sample;
    const bool found = FindEntry(block_start, offset * expansion, previous, &sample);
    if (found) {
      sample.bytes /= expansion;
      samples->push_back(std::move(sample));
    }
    if (found || wanted == size) return Status::OK();
  }
}

}  // namespace

Status SampleTable(const Table& table, int count, uint32_t seed, std::vector<Sample>* samples) {
  const std::unique_ptr<Iterator> index(table.NewIndexIterator());
  index->SeekToLast();
  if (!index->Valid()) return index->status();
  const BlockHandle last = BlockAt(*index).handle;
  const uint64_t data_bytes = last.offset() + last.size();
  std::string previous;
  index->SeekToFirst();
  for (int part = 0; part < count; ++part) {
    // Sample a random offset in each part, so that a regular pattern of deleted keys cannot fall between the samples.
    const double within = Hash(reinterpret_cast<const char*>(&part), sizeof part, seed) / 4294967296.0;
    const uint64_t offset = static_cast<uint64_t>((part + within) / count * data_bytes);
    IndexValue block;
    for (; index->Valid(); index->Next()) {
      block = BlockAt(*index);
      if (offset < block.handle.offset() + block.handle.size() + kBlockTrailerSize) break;
      previous.assign(index->key().data(), index->key().size());
    }
    if (!index->Valid()) break;
    const Status status = SampleBlock(table, block, offset - block.handle.offset(), previous, samples);
    if (!status.ok()) return status;
  }
  return index->status();
}

}  // namespace leveldb

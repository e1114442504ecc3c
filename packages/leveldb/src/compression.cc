#include "compression.h"

#include <algorithm>
#include <memory>

#include "lz4/lz4.h"
#include "module.h"
#include "util/coding.h"

namespace leveldb {
namespace {

// A larger block is never compressed. That bounds the memory for its second copy, the time without a yield, and what a
// corrupt size can allocate. sherd splits longer values into pages.
constexpr size_t kBlockBytesMax = 2 << 20;

// After this many incompressible blocks in a row, only one block in kRetryInterval is tried.
constexpr size_t kFailuresBeforeSkipping = 16;
constexpr size_t kRetryInterval = 8;

constexpr size_t kHeaderBytesMax = 5;

bool ReadSize(Slice* compressed, uint32_t* size) { return GetVarint32(compressed, size) && *size <= kBlockBytesMax; }

}  // namespace

bool BlockCompressor::Compress(const Slice& block, Slice* compressed) {
  const size_t failures = uncompressed_blocks_++;
  if (block.size() > kBlockBytesMax || (failures >= kFailuresBeforeSkipping && failures % kRetryInterval != 0)) return false;
  // LZ4 is faster if the output cannot overflow.
  const int capacity = LZ4_compressBound(block.size());
  if (output_.size() < kHeaderBytesMax + capacity) output_.resize(kHeaderBytesMax + capacity);
  char* const body = EncodeVarint32(output_.data(), block.size());
  const int body_bytes = LZ4_compress_default(block.data(), body, block.size(), capacity);
  *compressed = Slice(output_.data(), body - output_.data() + body_bytes);
  // As with LevelDB's Snappy, a saving of less than an eighth is not worth the slower reads.
  if (body_bytes <= 0 || compressed->size() >= block.size() - block.size() / 8) return false;
  uncompressed_blocks_ = 0;
  return true;
}

bool DecompressBlock(Slice compressed, Slice* block) {
  const double stored_bytes = compressed.size();
  uint32_t size;
  if (!ReadSize(&compressed, &size)) return false;
  std::unique_ptr<char[]> bytes(new char[size]);
  if (LZ4_decompress_safe(compressed.data(), bytes.get(), compressed.size(), size) != static_cast<int>(size)) return false;
  if (!in_read) background_read_bytes += size - stored_bytes;
  *block = Slice(bytes.release(), size);
  return true;
}

std::string DecompressBlockStart(Slice compressed, size_t bytes_max) {
  uint32_t size;
  if (!ReadSize(&compressed, &size)) return {};
  std::string start(std::min<size_t>(size, bytes_max), 0);
  const int bytes = LZ4_decompress_safe_partial(compressed.data(), start.data(), compressed.size(), start.size(), start.size());
  start.resize(std::max(bytes, 0));
  return start;
}

}  // namespace leveldb

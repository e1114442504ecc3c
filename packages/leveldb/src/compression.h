// Compresses the data blocks of tables with LZ4. A compressed block is its uncompressed size as a varint32, followed by
// one block in LZ4's format.
#pragma once
#include <cstddef>
#include <string>

#include "leveldb/slice.h"

namespace leveldb {

// Compresses the blocks of one table.
class BlockCompressor {
 public:
  // Returns false if the block is to be stored as it is. `*compressed` is valid until the next call.
  bool Compress(const Slice& block, Slice* compressed);

 private:
  std::string output_;
  // The number of blocks since the last one that was compressed.
  size_t uncompressed_blocks_ = 0;
};

// Returns false if the block is malformed. Otherwise the caller must delete[] the data of `*block`.
bool DecompressBlock(Slice compressed, Slice* block);

// Returns up to `bytes_max` bytes from the start of a block, or nothing if it is malformed. `compressed` may be
// truncated.
std::string DecompressBlockStart(Slice compressed, size_t bytes_max);

}  // namespace leveldb

// Asks the host before a lookup reads the disk, which is after the memtables, Bloom filters and caches have failed to
// answer it. A host that refuses learns exactly which blocks its keys need next. It can read them concurrently, and
// then repeat the lookups.
#pragma once
#include <cstdint>
#include <string>

#include "leveldb/env.h"
#include "leveldb/status.h"

namespace leveldb {

// env.cc implements the calls to the host.
class ReadGate {
 public:
  bool MayRead(const RandomAccessFile* file, uint64_t offset, size_t n);
  bool MayOpen(const std::string& table, uint64_t file_size);

  // The result of a lookup that was refused.
  static Status Refusal() { return Status::IOError("deferred"); }

  uint32_t refusals = 0;
  // An estimate of the large values in the refused blocks.
  uint64_t refused_value_bytes = 0;
};

}  // namespace leveldb

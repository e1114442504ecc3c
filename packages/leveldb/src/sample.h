// Picks entries of a table with a probability in proportion to their size, without reading their values.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "db/dbformat.h"
#include "leveldb/table.h"

namespace leveldb {

struct Sample {
  std::string user_key;
  uint64_t bytes;   // of the whole entry
  bool tombstone;
  bool superseded;  // The entry before it in the table is a newer version of the same key.
};

// Takes one sample from each of `count` equal parts of the table, in key order. No checksum covers what it reads, so samples
// are good for estimates only. Bytes that make no sense give no sample.
Status SampleTable(const Table& table, int count, uint32_t seed, std::vector<Sample>* samples);

}  // namespace leveldb

// Samples the entries of a table with a probability proportional to their size on disk, without reading their values.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "db/dbformat.h"
#include "leveldb/table.h"

namespace leveldb {

struct Sample {
  std::string user_key;
  uint64_t bytes;   // The size of the whole entry, or its share of a compressed block.
  bool tombstone;
  bool superseded;  // The entry before it in the table is a newer version of the same key.
};

// Takes one sample from each of `count` equal parts of the table, in key order. Checksums are not verified, so use the
// samples only for estimates. Bytes that cannot be parsed yield no sample.
Status SampleTable(const Table& table, int count, uint32_t seed, std::vector<Sample>* samples);

}  // namespace leveldb

// The inner loops of bitmaps and HyperLogLogs. The host is
// packages/server/src/core/execution/commands/machinery/kernel/kernel.ts, which describes each function.

#include <stdint.h>

#define EXPORT(name) __attribute__((export_name(#name))) name

enum { INPUT_BYTES = 32768, DENSE_BYTES = 12288, REGISTERS = 16384, RANKS = 64, COUNTED_SKETCHES = 64 };

typedef uint64_t __attribute__((aligned(1), may_alias)) Word;
#define WORD(bytes, at) (*(Word *)((bytes) + (at)))

// The loops may read and rewrite a few bytes after their data.
static _Alignas(64) uint8_t input[INPUT_BYTES + 64], target[INPUT_BYTES + 64], registers[DENSE_BYTES + 64];

uint8_t *EXPORT(inputAt)(void) { return input; }
uint8_t *EXPORT(targetAt)(void) { return target; }
uint8_t *EXPORT(registersAt)(void) { return registers; }

// --- Bitmaps

uint32_t EXPORT(countOnes)(uint32_t length) {
  uint64_t ones = 0;
  for (int at = 0; at < 64; at += 8) WORD(input + length, at) = 0;
  for (const uint8_t *next = input; next < input + length; next += 64) {
#pragma unroll
    for (int at = 0; at < 64; at += 8) ones += __builtin_popcountll(WORD(next, at));
  }
  return ones;
}

#define COMBINE(name, result)                                          \
  void EXPORT(name)(uint32_t length) {                                 \
    for (uint32_t from = 0; from < length; from += 64) {               \
      _Pragma("unroll") for (int at = 0; at < 64; at += 8) {           \
        uint64_t a = WORD(target + at, from), b = WORD(input + at, from); \
        WORD(target + at, from) = ((void)a, result);                   \
      }                                                                \
    }                                                                  \
  }

COMBINE(and, a & b)
COMBINE(or, a | b)
COMBINE(xor, a ^ b)
COMBINE(not, ~b)
COMBINE(andNot, a & ~b)

// --- Austin Appleby's MurmurHash64A

static const uint64_t MULTIPLIER = 0xc6a4a7935bd1e995;
static uint64_t hash;

uint64_t *EXPORT(hashAt)(void) { return &hash; }

void EXPORT(beginHash)(uint32_t length) { hash ^= length * MULTIPLIER; }

void EXPORT(hashWords)(uint32_t length) {
  uint64_t state = hash;
  for (uint32_t at = 0; at + 8 <= length; at += 8) {
    uint64_t word = WORD(input, at) * MULTIPLIER;
    state = (state ^ (word ^ (word >> 47)) * MULTIPLIER) * MULTIPLIER;
  }
  hash = state;
}

void EXPORT(endHash)(uint32_t length) {
  hashWords(length);
  uint32_t rest = length % 8;
  if (rest > 0) hash = (hash ^ (WORD(input, length - rest) & ((1ull << 8 * rest) - 1))) * MULTIPLIER;
  hash = (hash ^ (hash >> 47)) * MULTIPLIER;
  hash ^= hash >> 47;
}

// --- Dense registers of HyperLogLogs. Six bytes hold eight of them.

// The highest bit of each of eight registers.
static const uint64_t HIGH = 0x820820820820;

// Returns the larger of each pair of registers, followed by the other 16 bits of `a`.
static inline uint64_t larger(uint64_t a, uint64_t b) {
  // The subtraction compares the low five bits of all pairs at once, and never borrows from a neighbour.
  uint64_t differing = a ^ b, low = (b | HIGH) - (a & ~HIGH);
  uint64_t takes = ((b & differing) | (low & ~differing)) & HIGH;
  return a ^ (differing & ((takes << 1) - (takes >> 5)));
}

void EXPORT(mergeRegisters)(void) {
  uint64_t word = WORD(registers, 0);
  for (uint32_t from = 0; from < DENSE_BYTES; from += 48) {
#pragma unroll
    for (int at = 0; at < 48; at += 6) {
      // The words overlap, and a processor stalls if it loads a part of what it has just stored.
      uint64_t next = WORD(registers + at + 6, from);
      WORD(registers + at, from) = larger(word, WORD(input + at, from));
      word = next;
    }
  }
}

// The histogram always describes the registers beside it. That of rank 0 lacks REGISTERS, so zeroed memory is valid.
static struct {
  int32_t histogram[RANKS];
  uint8_t registers[DENSE_BYTES + 64];
} counted[COUNTED_SKETCHES];

enum { BLOCK_BYTES = 48 };

static void tally(int32_t *histogram, const uint8_t *block, int32_t amount) {
  for (int at = 0; at < BLOCK_BYTES; at += 6) {
    uint64_t word = WORD(block, at);
#pragma unroll
    for (int shift = 0; shift < 48; shift += 6) histogram[(word >> shift) & (RANKS - 1)] += amount;
  }
}

static inline void copy_block(uint8_t *to, const uint8_t *from) {
#pragma unroll
  for (int at = 0; at < BLOCK_BYTES; at += 8) WORD(to, at) = WORD(from, at);
}

// With more changed blocks than this, most blocks have probably changed, and counting anew is faster.
enum { CHANGED_BLOCKS_MAX = 32 };

int32_t *EXPORT(countRegisters)(uint32_t hint) {
  int32_t *histogram = counted[hint % COUNTED_SKETCHES].histogram;
  uint8_t *old = counted[hint % COUNTED_SKETCHES].registers;
  uint32_t changed = 0;
  for (uint32_t from = 0; from < DENSE_BYTES && changed <= CHANGED_BLOCKS_MAX; from += BLOCK_BYTES) {
    uint64_t differing = 0;
#pragma unroll
    for (int at = 0; at < BLOCK_BYTES; at += 8) differing |= WORD(old + from, at) ^ WORD(registers + from, at);
    if (differing == 0) continue;
    changed += 1;
    tally(histogram, old + from, -1);
    tally(histogram, registers + from, 1);
    copy_block(old + from, registers + from);
  }
  if (changed <= CHANGED_BLOCKS_MAX) return histogram;
  for (int rank = 0; rank < RANKS; rank++) histogram[rank] = rank == 0 ? -REGISTERS : 0;
  for (uint32_t from = 0; from < DENSE_BYTES; from += BLOCK_BYTES) {
    tally(histogram, registers + from, 1);
    copy_block(old + from, registers + from);
  }
  return histogram;
}

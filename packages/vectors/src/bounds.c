// Computes bounds of the distances between a query and quantized vectors. The host is
// packages/server/src/core/segments/vectors/kernel.ts, and quantization.ts beside it describes the vectors.
//
// The derivation. Let x be a vector, x' its codes times its scale, and ex = |x - x'| its error. Let q, q' and eq be the
// same for the query. Then x.q - x'.q' = (x - x').q + x'.(q - q'). Since |x'| <= |x| + ex, the Cauchy-Schwarz inequality gives
//
//   |x.q - x'.q'| <= ex |q| + (|x| + ex) eq.
//
// The product x'.q' is the two scales times a sum of integers, which is exact. The distance is 1 - x.q for IP, and also for
// COSINE, whose vectors are scaled to the length 1. For L2 it is |x|^2 + |q|^2 - 2 x.q, so the error counts twice.
//
// The bounds must hold for the distance as the host computes it, so they also cover rounding. Let the magnitude M be
// |x|^2 + |q|^2 for L2, and |x| |q| otherwise. Norms and errors are stored as floats, which changes the estimate and the
// margin by less than 2^-21 M together. Sums of at most 2^15 doubles, in quantization and in the host's distance, add less
// than 2^-35 M. The margin therefore has 2^-20 M more, and 2^-50 for the subtraction from 1. The scales are limited so that
// M is zero or far from overflow and underflow. Any other vector has the scale NaN, and gets infinite bounds.

#include <stdint.h>
#include <wasm_simd128.h>

#define EXPORT(name) __attribute__((export_name(name)))

enum { DIMENSIONS_MAX = 32768, INPUT_BYTES = 65536, VECTORS_MAX = 2048, STEP = 32 };

// The norm and the error are in units of the scale.
typedef struct __attribute__((packed)) {
  double scale;
  float norm;
  float error;
} Header;

// The host fills the query with zeros up to a multiple of STEP, so the bytes that follow a vector do not count.
static _Alignas(64) struct {
  Header header;
  int16_t codes[DIMENSIONS_MAX + STEP];
} query;
static _Alignas(64) uint8_t input[INPUT_BYTES + STEP];
static struct {
  double offset, lower, upper;
} output[VECTORS_MAX];

EXPORT("query") void *query_address(void) { return &query; }
EXPORT("input") void *input_address(void) { return input; }
EXPORT("output") void *output_address(void) { return output; }

static inline v128_t products(const uint8_t *codes, const int16_t *others) {
  return wasm_i32x4_dot_i16x8(wasm_i16x8_load8x8(codes), wasm_v128_load(others));
}

// The host limits the query's codes so that the sum fits into 32 bits.
static inline int32_t dot(const uint8_t *codes, uint32_t dimensions) {
  v128_t one = wasm_i32x4_splat(0), other = one;
  const int16_t *others = query.codes;
  for (const uint8_t *end = codes + dimensions; codes < end; codes += STEP, others += STEP) {
    one = wasm_i32x4_add(one, wasm_i32x4_add(products(codes, others), products(codes + 8, others + 8)));
    other = wasm_i32x4_add(other, wasm_i32x4_add(products(codes + 16, others + 16), products(codes + 24, others + 24)));
  }
  v128_t sum = wasm_i32x4_add(one, other);
  sum = wasm_i32x4_add(sum, wasm_i32x4_shuffle(sum, sum, 2, 3, 0, 1));
  sum = wasm_i32x4_add(sum, wasm_i32x4_shuffle(sum, sum, 1, 0, 3, 2));
  return wasm_i32x4_extract_lane(sum, 0);
}

// Selects among the first `count` vectors of the input those whose lower bounds are at most the limit. Writes their offsets
// and their bounds, which are never NaN, and returns their number.
EXPORT("select") uint32_t select(uint32_t count, uint32_t dimensions, uint32_t is_l2, double limit) {
  const double query_scale = query.header.scale;
  const double query_norm = query_scale * query.header.norm, query_error = query_scale * query.header.error;
  const uint8_t *vector = input;
  uint32_t selected = 0;
  for (uint32_t at = 0; at < count; at++, vector += sizeof(Header) + dimensions) {
    const Header *header = (const Header *)vector;
    const double norm = header->scale * header->norm, error = header->scale * header->error;
    const double product = header->scale * query_scale * dot(vector + sizeof(Header), dimensions);
    const double deviation = error * query_norm + (norm + error) * query_error;
    const double squares = norm * norm + query_norm * query_norm;
    const double estimate = is_l2 ? squares - 2 * product : 1 - product;
    const double margin = is_l2 ? 2 * deviation + 0x1p-20 * squares : deviation + 0x1p-20 * norm * query_norm + 0x1p-50;
    const double lower = estimate - margin, upper = estimate + margin;
    const int is_finite = upper - lower < __builtin_inf();
    if (is_finite && lower > limit) continue;
    output[selected].offset = vector - input;
    output[selected].lower = is_finite ? lower : -__builtin_inf();
    output[selected++].upper = is_finite ? upper : __builtin_inf();
  }
  return selected;
}

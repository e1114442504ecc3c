/* SHA-1 (FIPS 180-4), which identifies scripts and implements redis.sha1hex(). */
#include "exchange.h"

/* Returns the big-endian word at offset `at` of the padded text. */
static uint32_t word(const unsigned char *text, size_t length, size_t at) {
  uint32_t word = 0;
  for (size_t end = at + 4; at < end; at++) word = word << 8 | (at < length ? text[at] : at == length ? 0x80u : 0u);
  return word;
}

void sha1(const unsigned char *text, size_t length, char hex[41]) {
  uint32_t h[5] = { 0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476, 0xC3D2E1F0 }, w[80];
  size_t blocks = (length + 8) / 64 + 1;
  CHARGE(blocks * 4);
  for (size_t block = 0; block < blocks; block++) {
    for (size_t i = 0; i < 16; i++) w[i] = word(text, length, block * 64 + i * 4);
    if (block == blocks - 1) { w[14] = (uint32_t)((uint64_t)length >> 29); w[15] = (uint32_t)(length << 3); }
    for (int i = 16; i < 80; i++) w[i] = __builtin_rotateleft32(w[i - 3] ^ w[i - 8] ^ w[i - 14] ^ w[i - 16], 1);
    uint32_t a = h[0], b = h[1], c = h[2], d = h[3], e = h[4];
    for (int i = 0; i < 80; i++) {
      uint32_t f = i < 20 ? ((b & c) | (~b & d)) + 0x5A827999 : i < 40 ? (b ^ c ^ d) + 0x6ED9EBA1
                 : i < 60 ? ((b & c) | (b & d) | (c & d)) + 0x8F1BBCDC : (b ^ c ^ d) + 0xCA62C1D6;
      uint32_t next = __builtin_rotateleft32(a, 5) + f + e + w[i];
      e = d; d = c; c = __builtin_rotateleft32(b, 30); b = a; a = next;
    }
    h[0] += a; h[1] += b; h[2] += c; h[3] += d; h[4] += e;
  }
  for (int i = 0; i < 40; i++) hex[i] = "0123456789abcdef"[h[i / 8] >> (28 - i % 8 * 4) & 15];
  hex[40] = 0;
}

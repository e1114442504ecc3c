// Tests the replacements for libc's functions in src/libc.cc.
#include <cstring>
#include <vector>

#include "gtest/gtest.h"

TEST(Libc, MovesAnyLengthOverItselfInBothDirections) {
  // The call goes through a pointer, because the compiler would otherwise use its built-in version.
  void* (*volatile move)(void*, const void*, size_t) = memmove;
  constexpr int kFrom = 310;
  std::vector<char> before(3 * kFrom);
  for (size_t i = 0; i < before.size(); i++) before[i] = i % 251;
  for (int n = 0; n <= 300; n++) {
    for (int to = kFrom - n - 1; to <= kFrom + n + 1; to++) {
      std::vector<char> bytes = before;
      move(&bytes[to], &bytes[kFrom], n);
      int wrong = 0;
      for (int i = 0; i < 3 * kFrom; i++) wrong += bytes[i] != before[i >= to && i < to + n ? i - to + kFrom : i];
      ASSERT_EQ(0, wrong) << n << " bytes by " << to - kFrom;
    }
  }
}

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}

#include "base/types/backoff.h"

#include <gtest/gtest.h>

namespace shoal {
namespace {

TEST(Backoff, DoublesUpToTheMaximumAndStartsOverAfterASuccess) {
  Backoff backoff(std::chrono::seconds(1), std::chrono::seconds(5));
  for (const int expected : {1, 2, 4, 5, 5}) {
    EXPECT_EQ(backoff.next(), std::chrono::seconds(expected));
  }
  backoff.reset();
  EXPECT_EQ(backoff.next(), std::chrono::seconds(1));
  EXPECT_EQ(backoff.after(Duration::max()), std::chrono::seconds(5));
  EXPECT_EQ(backoff.after(std::chrono::seconds(-3)), std::chrono::seconds(1));
}

}  // namespace
}  // namespace shoal

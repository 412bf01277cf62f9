#include "base/types/lifetime.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>

namespace shoal {
namespace {

TEST(Lifetime, AGuardAndItsCopiesRunOnlyWhileTheOwnerExists) {
  std::optional<Lifetime> lifetime(std::in_place);
  int sum = 0;
  auto add = lifetime->guard([&sum](int amount) { sum += amount; });
  const std::function<void(int)> copy = add;
  add(1);
  copy(2);
  lifetime.reset();
  add(4);
  copy(8);
  EXPECT_EQ(sum, 3);
}

TEST(Lifetime, EndSilencesEarlierAndLaterGuards) {
  Lifetime lifetime;
  int calls = 0;
  auto earlier = lifetime.guard([&calls] { ++calls; });
  EXPECT_FALSE(lifetime.ended());
  lifetime.end();
  EXPECT_TRUE(lifetime.ended());
  earlier();
  lifetime.guard([&calls] { ++calls; })();
  EXPECT_EQ(calls, 0);
}

TEST(Lifetime, AWatchSeesTheEndEvenFromInsideAGuardedCall) {
  auto lifetime = std::make_unique<Lifetime>();
  const Lifetime::Watch watch = lifetime->watch();
  EXPECT_FALSE(watch.ended());
  bool ended = false;
  lifetime->guard([&] {
    lifetime.reset();
    ended = watch.ended();
  })();
  EXPECT_TRUE(ended);
}

TEST(Lifetime, AGuardForwardsMoveOnlyArgumentsAndCaptures) {
  const Lifetime lifetime;
  int sum = 0;
  auto add = lifetime.guard([&sum, first = std::make_unique<int>(1)](std::unique_ptr<int> second) {
    sum = *first + *second;
  });
  add(std::make_unique<int>(2));
  EXPECT_EQ(sum, 3);
}

}  // namespace
}  // namespace shoal

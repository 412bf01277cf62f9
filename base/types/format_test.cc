#include "base/types/format.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace shoal {
namespace {

TEST(Format, FillsThePattern) {
  const std::string name = "web";
  EXPECT_EQ(format("service {} has {} tasks", name, 3), "service web has 3 tasks");
  EXPECT_EQ(format("{1}{0}{1}", std::string_view("a"), 'b'), "bab");
  EXPECT_EQ(format("{{{:#06x}}}", 255), "{0x00ff}");
  EXPECT_EQ(format(""), "");
}

TEST(Format, PrintsBytesAsNumbers) {
  EXPECT_EQ(format("{} {} {} {}", uint8_t{65}, int8_t{-1}, 'A', true), "65 -1 A true");
}

TEST(Format, CopiesAnArgumentUnchanged) {
  const std::string text("{}\0\xff", 4);
  EXPECT_EQ(format("{}", text), text);
}

}  // namespace
}  // namespace shoal

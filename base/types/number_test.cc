#include "base/types/number.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace shoal {
namespace {

TEST(ParseNumber, AcceptsExactlyTheRangeOfTheType) {
  EXPECT_EQ(parse_number<uint8_t>("0255"), 255);
  EXPECT_EQ(parse_number<uint8_t>("256"), std::nullopt);
  EXPECT_EQ(parse_number<int64_t>("-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(parse_number<int64_t>("9223372036854775808"), std::nullopt);
  EXPECT_EQ(parse_number<uint64_t>("18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(parse_number<unsigned>("-0"), std::nullopt);
}

TEST(ParseNumber, RejectsOtherText) {
  for (const char* text : {"", "-", "+1", " 1", "1 ", "1\n", "1x", "1.0", "0x1", "--1"}) {
    EXPECT_EQ(parse_number<int>(text), std::nullopt) << text;
  }
  EXPECT_EQ(parse_number<int>({}), std::nullopt);
}

TEST(ParseNumber, TakesABase) {
  EXPECT_EQ(parse_number<int>("fF", 16), 255);
  EXPECT_EQ(parse_number<int>("0750", 8), 0750);
  EXPECT_EQ(parse_number<int>("8", 8), std::nullopt);
}

TEST(ParseNumber, ReadsFloatingPointNumbers) {
  EXPECT_EQ(parse_number<double>("-.5"), -0.5);
  EXPECT_EQ(parse_number<double>("1e3"), 1000);
  for (const char* text : {"", ".", "+1", "1,5", "1.5s", "1e999"}) {
    EXPECT_EQ(parse_number<double>(text), std::nullopt) << text;
  }
}

TEST(ConsumeNumber, RemovesOnlyANumberThatFits) {
  std::string_view text = "12:256";
  EXPECT_EQ(consume_number<uint8_t>(text), 12);
  EXPECT_EQ(consume_number<uint8_t>(text), std::nullopt);
  EXPECT_EQ(text, ":256");
  text.remove_prefix(1);
  EXPECT_EQ(consume_number<uint8_t>(text), std::nullopt);
  EXPECT_EQ(consume_number<int>(text), 256);
  EXPECT_EQ(text, "");
}

TEST(LeadingNumber, IgnoresWhatFollows) {
  EXPECT_EQ(leading_number<int>("4096 kB\n"), 4096);
  EXPECT_EQ(leading_number<int>("1fz", 16), 31);
  EXPECT_EQ(leading_number<int>(" 1"), std::nullopt);
  EXPECT_EQ(leading_number<int>(std::string_view("123").substr(0, 2)), 12);
}

}  // namespace
}  // namespace shoal

#include "base/types/strings.h"

#include <gtest/gtest.h>

#include <map>

namespace shoal {
namespace {

using Views = std::vector<std::string_view>;

TEST(Join, KeepsEmptyItems) {
  EXPECT_EQ(join(Views{}, ", "), "");
  EXPECT_EQ(join({"a"}, ", "), "a");
  EXPECT_EQ(join({"", "a", "", ""}, ","), ",a,,");
}

TEST(Join, ConvertsEachItem) {
  const std::map<std::string, int> ports = {{"dns", 53}, {"web", 80}};
  EXPECT_EQ(join(ports, " ", &std::pair<const std::string, int>::first), "dns web");
  EXPECT_EQ(join(ports, "", [](const auto& port) { return std::to_string(port.second); }), "5380");
}

TEST(AbbreviatedList, CountsTheItemsBeyondTheLimit) {
  EXPECT_EQ(abbreviated_list({}), "");
  EXPECT_EQ(abbreviated_list({"a", "b"}, 2), "a, b");
  EXPECT_EQ(abbreviated_list({"a", "b", "c", "d"}, 2), "a, b and 2 more");
}

TEST(Split, KeepsEmptyParts) {
  EXPECT_EQ(split("", ','), Views{""});
  EXPECT_EQ(split("a b", ','), Views{"a b"});
  EXPECT_EQ(split(",a,,b,", ','), (Views{"", "a", "", "b", ""}));
  EXPECT_EQ(split({"a\0b", 3}, '\0'), (Views{"a", "b"}));
}

TEST(SplitWords, DropsEmptyParts) {
  EXPECT_EQ(split_words(""), Views{});
  EXPECT_EQ(split_words(kAsciiSpaces), Views{});
  EXPECT_EQ(split_words(" a\t\tb\r\nc"), (Views{"a", "b", "c"}));
  EXPECT_EQ(split_words("a b,:c:", ":,"), (Views{"a b", "c"}));
}

TEST(Trim, RemovesOnlyTheEnds) {
  EXPECT_EQ(trim(""), "");
  EXPECT_EQ(trim(kAsciiSpaces), "");
  EXPECT_EQ(trim("\t a b\r\n"), "a b");
  EXPECT_EQ(trim("// a/b/", "/"), " a/b");
  EXPECT_EQ(trim("\u00a0"), "\u00a0");
}

TEST(LetterCase, ChangesOnlyAsciiLetters) {
  EXPECT_EQ(to_lowercase("@AZ[`az{\u00c9"), "@az[`az{\u00c9");
  EXPECT_EQ(to_uppercase("@AZ[`az{\u00e9"), "@AZ[`AZ{\u00e9");
  EXPECT_EQ(to_lowercase(""), "");
}

}  // namespace
}  // namespace shoal

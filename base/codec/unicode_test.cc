#include "base/codec/unicode.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal {
namespace {

using namespace std::string_literals;

TEST(Unicode, OnlyWellFormedTextIsUtf8) {
  for (const char* text : {"", "plain", "caf\u00e9", "\u20ac", "\U0001f41f", "\U0010ffff"}) {
    EXPECT_TRUE(is_utf8(text)) << text;
  }
  for (const char* text : {"caf\xe9", "\x80", "\xc0\xaf", "\xe0\x80\xaf", "\xed\xa0\x80",
                           "\xf4\x90\x80\x80", "\xe2\x82"}) {
    EXPECT_FALSE(is_utf8(text)) << escape_line(text);
  }
}

TEST(Unicode, CharactersAreMeasuredAndEncoded) {
  EXPECT_EQ(utf8_length("\u20acb"), 3U);
  EXPECT_EQ(utf8_length("\xe2\x82"), 0U);
  EXPECT_EQ(utf8_length(""), 0U);
  EXPECT_EQ(encode_utf8(0x1f41f), "\U0001f41f");
  for (const uint64_t invalid : {0xd800UL, 0x110000UL, 0x100000041UL}) {
    EXPECT_EQ(encode_utf8(invalid), "\ufffd");
  }
}

TEST(Unicode, APrefixDoesNotSplitACharacter) {
  EXPECT_EQ(utf8_prefix("a\u20acb", 3), "a");
  EXPECT_EQ(utf8_prefix("a\u20acb", 4), "a\u20ac");
  EXPECT_EQ(utf8_prefix("ab", 9), "ab");
}

TEST(Unicode, ControlCharactersAreEscaped) {
  const std::string text = "a\x1b[2J\r\n\t\x7f\xc2\x9b\x9b\0caf\u00e9\u00a0\\"s;
  EXPECT_EQ(escape_line(text), "a\\x1b[2J\\r\\n\\t\\x7f\\u009b\\x9b\\x00caf\u00e9\u00a0\\");
  EXPECT_EQ(escape_text(text), "a\\x1b[2J\\r\n\t\\x7f\\u009b\\x9b\\x00caf\u00e9\u00a0\\");
  EXPECT_EQ(escape_line(escape_line(text)), escape_line(text));
}

TEST(Unicode, SpaceAroundCopiedTextIsRemoved) {
  EXPECT_EQ(trim_space("\ufeff \t\u00a0a b\u200b \r\n"), "a b");
  EXPECT_EQ(skip_space("\t a "), "a ");
  EXPECT_EQ(trim_space(" \n"), "");
}

TEST(Unicode, TextFilesAreDecoded) {
  EXPECT_EQ(*decode_text_file("\ufeffa\r\nb\rc\r\nd\r"), "a\nb\rc\nd");
  EXPECT_EQ(*decode_text_file("a\rb\r"), "a\nb\n");
  EXPECT_EQ(*decode_text_file("\xff\xfe\xe9\0\xac\x20\x3d\xd8\x1f\xdc"s), "\u00e9\u20ac\U0001f41f");
  EXPECT_EQ(*decode_text_file("\xfe\xff\0\xe9\x20\xac\xd8\x3d\xdc\x1f"s), "\u00e9\u20ac\U0001f41f");
  const auto error = [](const std::string& bytes) {
    const auto text = decode_text_file(bytes);
    return text ? "accepted" : text.error().message;
  };
  EXPECT_THAT(error("a\ncaf\xe9\n"),
              testing::HasSubstr("line 2: the file contains the byte \\xe9"));
  EXPECT_THAT(error("a\0=\0"s), testing::HasSubstr("UTF-16 without a byte order mark"));
  EXPECT_THAT(error("\xff\xfe\x3d\xd8"), testing::HasSubstr("not UTF-8"));
  EXPECT_THAT(error("\xff\xfe\x3d"), testing::HasSubstr("ends inside a character"));
}

TEST(PrintableText, KeepsEveryLanguageAndHidesNothing) {
  EXPECT_EQ(printable_text("\uc11c\uc6b8 caf\u00e9", 64), "\uc11c\uc6b8 caf\u00e9");
  EXPECT_EQ(printable_text("\uc11c\uc6b8", 5), "\uc11c");
  EXPECT_EQ(printable_text("\x1b[\u009b\u00a0\u200b\u2028\xff\"", 64, "\""),
            std::string("?[") + std::string(6, '?'));
}

}  // namespace
}  // namespace shoal

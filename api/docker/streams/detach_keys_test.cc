#include "api/docker/streams/detach_keys.h"

#include <gtest/gtest.h>

namespace shoal::api::docker {
namespace {

TEST(DetachKeys, AreParsedAsInDocker) {
  EXPECT_EQ(parse_detach_keys("").value(), "");
  EXPECT_EQ(parse_detach_keys("ctrl-a,x,DEL,ctrl-_").value(), "\x01x\x7f\x1f");
  EXPECT_EQ(parse_detach_keys("ctrl-@").value(), std::string(1, '\0'));
  for (const char* text : {"ctrl-A", "ctrl-", "ab", "a,", ",", "ctrl-ab"}) {
    EXPECT_FALSE(parse_detach_keys(text).ok()) << text;
  }
}

TEST(DetachScanner, FindsTheSequenceAcrossChunks) {
  DetachScanner scanner("");
  std::string out;
  EXPECT_FALSE(scanner.scan("ls\x10", out));
  EXPECT_EQ(out, "ls");
  EXPECT_TRUE(scanner.scan("\x11more", out));
  EXPECT_EQ(out, "ls");
}

TEST(DetachScanner, PassesOnWhatOnlyBeganLikeTheSequence) {
  DetachScanner scanner("aab");
  std::string out;
  EXPECT_FALSE(scanner.scan("aax", out));
  EXPECT_EQ(out, "aax");
  EXPECT_TRUE(scanner.scan("aaab", out));
  EXPECT_EQ(out, "aaxa");
}

}  // namespace
}  // namespace shoal::api::docker

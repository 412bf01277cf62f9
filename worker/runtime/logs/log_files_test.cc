#include "worker/runtime/logs/log_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(LogLine, IsReadAsItWasWritten) {
  const LogLine line{WallTime{1'767'323'045'000'000'006}, true, false, "half a line "};
  std::string text;
  append_log_line(text, line);
  EXPECT_EQ(text, "2026-01-02T03:04:05.000000006Z stderr P half a line \n");
  EXPECT_EQ(parse_log_line(std::string_view(text).substr(0, text.size() - 1)), line);
  for (const char* none :
       {"", "text", "2026-01-02T03:04:05.000000006Z stdnul F x",
        "2026-13-02T03:04:05.000000006Z stdout F x", "2026-01-02T03:04:05.000000006Z stdout X x"}) {
    EXPECT_FALSE(parse_log_line(none)) << none;
  }
}

TEST(LineSplitter, JoinsChunksAndCutsLongLines) {
  const std::string time = "1970-01-01T00:00:00.000000001Z stdout ";
  const std::string part(kMostLogPart, 'x');
  LineSplitter splitter(false);
  std::string out;
  splitter.append(out, WallTime{1}, "on");
  EXPECT_EQ(out, "");
  splitter.append(out, WallTime{1}, "e\n\n" + part + "y\nrest");
  splitter.finish(out, WallTime{1});
  EXPECT_EQ(out, time + "F one\n" + time + "F \n" + time + "P " + part + "\n" + time + "F y\n" +
                     time + "P rest\n");
}

class LogFiles : public testing::Test {
 protected:
  void SetUp() override { std::filesystem::create_directories(directory_); }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  void write(LogWriter& log, const std::string& text) {
    std::string line;
    append_log_line(line, {WallTime{1}, false, true, text});
    EXPECT_TRUE(log.write(line));
  }
  static std::vector<std::string> read(LogReader& reader) {
    std::vector<std::string> out;
    while (true) {
      const auto lines = reader.read();
      if (lines.empty()) return out;
      for (const auto& line : lines) out.push_back(line.text);
    }
  }

  const std::string directory_ = testing::TempDir() + "shoal-log-" + std::to_string(getpid()) +
                                 "-" +
                                 testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(LogFiles, AFollowerSeesEveryLineOfFilesThatArePutAside) {
  LogWriter log(directory_, {.bytes = 200, .files = 3});  // four lines each
  LogReader reader(directory_, std::nullopt);
  std::vector<std::string> all;
  std::vector<std::string> seen;
  for (int i = 0; i < 50; ++i) {
    write(log, "line " + std::to_string(i));
    all.push_back("line " + std::to_string(i) + "\n");
    if (i % 3 != 0) continue;
    for (const std::string& text : read(reader)) seen.push_back(text);
  }
  for (const std::string& text : read(reader)) seen.push_back(text);
  EXPECT_EQ(seen, all);
}

TEST_F(LogFiles, TheOldestFileGoesAndTheTailIsOfTheRest) {
  LogWriter log(directory_, {.bytes = 100, .files = 2});  // two lines each
  for (int i = 0; i < 10; ++i) write(log, std::to_string(i));
  LogReader whole(directory_, std::nullopt);
  EXPECT_THAT(read(whole), ElementsAre("6\n", "7\n", "8\n", "9\n"));
  LogReader tail(directory_, 3);
  EXPECT_THAT(read(tail), ElementsAre("7\n", "8\n", "9\n"));
  LogReader none(directory_, 0);
  EXPECT_THAT(read(none), IsEmpty());
  write(log, "10");
  EXPECT_THAT(read(none), ElementsAre("10\n"));
}

TEST_F(LogFiles, AWriterGoesOnWhereTheLastOneEnded) {
  {
    LogWriter log(directory_, {});
    write(log, "one");
  }
  LogWriter log(directory_, {});
  write(log, "two");
  LogReader reader(directory_, std::nullopt);
  EXPECT_THAT(read(reader), ElementsAre("one\n", "two\n"));
}

}  // namespace
}  // namespace shoal::worker

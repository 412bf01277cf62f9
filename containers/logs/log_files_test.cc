#include "containers/logs/log_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <random>

#include "base/codec/json.h"
#include "base/runtime/files.h"
#include "base/runtime/program.h"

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

TEST(JsonLogLine, HasDockersFormat) {
  LineSplitter splitter(true, {{"tag", "a\"b"}, {"team", "blue"}});
  std::string out;
  splitter.append(out, WallTime{1}, "<\"\\\t\u00e9>\r\nbad \xff");
  splitter.finish(out, WallTime{1});
  const std::string end =
      R"("attrs":{"tag":"a\"b","team":"blue"},"time":"1970-01-01T00:00:00.000000001Z"})";
  EXPECT_EQ(out, R"({"log":"\u003c\"\\\u0009)"
                 "\u00e9"
                 R"(\u003e\r\n","stream":"stderr",)" +
                     end + "\n" + R"({"log":"bad \ufffd","stream":"stderr","bytes":"ff",)" + end +
                     "\n");
}

TEST(JsonLogLine, AnyOutputIsValidJsonAndReadsBackExactly) {
  std::mt19937 random(1);
  const std::vector<std::string> words = {"\n",      "\\",         "\"", "\ufffd",
                                          "\\ufffd", "\U0001f41f", "u00"};
  std::string output;
  for (int i = 0; i < 50'000; ++i) {
    output +=
        i % 2 == 0 ? words[random() % words.size()] : std::string(1, static_cast<char>(random()));
  }
  for (size_t i = 0; i < kMostLogPart; ++i) output += "\u20ac";  // It is cut inside a character.
  LineSplitter splitter(false, {});
  std::string log;
  splitter.append(log, WallTime{7}, output);
  splitter.finish(log, WallTime{7});
  std::string read;
  std::string buffer;
  for (std::string_view rest = log; !rest.empty(); rest.remove_prefix(rest.find('\n') + 1)) {
    const std::string_view record = rest.substr(0, rest.find('\n'));
    ASSERT_TRUE(parse_json(record).ok()) << record;
    const auto line = parse_json_log_line(record, buffer);
    ASSERT_TRUE(line && line->time == WallTime{7}) << record;
    read.append(line->text).append(line->whole ? "\n" : "");
    EXPECT_FALSE(parse_json_log_line(record.substr(0, random() % record.size()), buffer));
  }
  EXPECT_TRUE(read == output);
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
  const std::string path_ = directory_ + "/log";
};

TEST_F(LogFiles, AFollowerSeesEveryLineOfFilesThatArePutAside) {
  LogWriter log(path_, {.bytes = 200, .files = 3});  // four lines each
  LogReader reader(path_, std::nullopt);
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
  LogWriter log(path_, {.bytes = 100, .files = 2});  // two lines each
  for (int i = 0; i < 10; ++i) write(log, std::to_string(i));
  LogReader whole(path_, std::nullopt);
  EXPECT_THAT(read(whole), ElementsAre("6\n", "7\n", "8\n", "9\n"));
  LogReader tail(path_, 3);
  EXPECT_THAT(read(tail), ElementsAre("7\n", "8\n", "9\n"));
  LogReader none(path_, 0);
  EXPECT_THAT(read(none), IsEmpty());
  write(log, "10");
  EXPECT_THAT(read(none), ElementsAre("10\n"));
}

TEST_F(LogFiles, ALargeChunkIsSplitAmongDockersFileNames) {
  const std::string path = directory_ + "/id-json.log";
  std::string lines;
  LineSplitter(false, {}).append(lines, WallTime{1}, "1\n2\n3\n4\n5\n6\n7\n");
  LogWriter(path, {.bytes = 150, .files = 3}).write(lines);  // two lines each
  for (const char* suffix : {"", ".1", ".2"}) EXPECT_LE(read_file(path + suffix)->size(), 150U);
  LogReader reader(path, std::nullopt);
  EXPECT_THAT(read(reader), ElementsAre("3\n", "4\n", "5\n", "6\n", "7\n"));
}

TEST_F(LogFiles, AFollowerSeesEveryLineOnceWhileFilesAreCompressed) {
  LogReader reader(path_, std::nullopt);
  std::vector<std::string> all;
  std::vector<std::string> seen;
  for (int i = 0; i < 50; ++i) {
    {
      LogWriter log(path_, {.bytes = 100, .files = 4, .compress = true});  // two lines each
      write(log, std::to_string(i));
    }
    all.push_back(std::to_string(i) + "\n");
    if (i % 5 != 4) continue;
    for (const std::string& text : read(reader)) seen.push_back(text);
  }
  EXPECT_EQ(seen, all);
  LogReader tail(path_, 7);
  EXPECT_EQ(read(tail), std::vector(all.end() - 7, all.end()));
  EXPECT_FALSE(std::filesystem::exists(path_ + ".1") || std::filesystem::exists(path_ + ".4.gz"));
  EXPECT_THAT(run_program({"zcat", path_ + ".3.gz"}, std::chrono::seconds(60), {}).value(),
              testing::EndsWith(" stdout F 43\n"));
}

TEST_F(LogFiles, AFollowerAndTheWriterNoticeATruncation) {
  LogWriter log(path_, {.bytes = 150, .files = 2});  // three lines each
  LogReader reader(path_, std::nullopt);
  write(log, "1");
  write(log, "2");
  EXPECT_THAT(read(reader), ElementsAre("1\n", "2\n"));
  std::filesystem::resize_file(path_, 0);
  EXPECT_THAT(read(reader), IsEmpty());
  write(log, "3");
  EXPECT_THAT(read(reader), ElementsAre("3\n"));
  // The file outgrows the reader's position before the next read.
  std::filesystem::resize_file(path_, 0);
  write(log, "4");
  const uintmax_t one_line = std::filesystem::file_size(path_);
  write(log, "5");
  EXPECT_THAT(read(reader), ElementsAre("4\n", "5\n"));
  std::filesystem::resize_file(path_, one_line);
  EXPECT_THAT(read(reader), IsEmpty());
  write(log, "6");
  EXPECT_THAT(read(reader), ElementsAre("6\n"));
  for (const char* text : {"7", "8"}) {
    std::ofstream(path_) << "\n";
    EXPECT_THAT(read(reader), IsEmpty());
    write(log, text);
    EXPECT_THAT(read(reader), ElementsAre(std::string(text) + "\n"));
  }
  EXPECT_FALSE(std::filesystem::exists(path_ + ".1"));
}

TEST_F(LogFiles, ADeletedFileIsCreatedAgainAndOlderFilesAreNotRepeated) {
  LogWriter log(path_, {.bytes = 100, .files = 3});  // two lines each
  LogReader reader(path_, std::nullopt);
  for (const char* text : {"1", "2", "3"}) write(log, text);
  EXPECT_THAT(read(reader), ElementsAre("1\n", "2\n", "3\n"));
  std::filesystem::last_write_time(path_ + ".1",
                                   std::filesystem::last_write_time(path_) - std::chrono::hours(1));
  std::filesystem::remove(path_);
  write(log, "4");
  EXPECT_THAT(read(reader), ElementsAre("4\n"));
  LogReader later(path_, std::nullopt);
  EXPECT_THAT(read(later), ElementsAre("1\n", "2\n", "4\n"));
}

TEST_F(LogFiles, AWriterGoesOnWhereTheLastOneEnded) {
  {
    LogWriter log(path_, {});
    write(log, "one");
  }
  LogWriter log(path_, {});
  write(log, "two");
  LogReader reader(path_, std::nullopt);
  EXPECT_THAT(read(reader), ElementsAre("one\n", "two\n"));
}

}  // namespace
}  // namespace shoal::worker

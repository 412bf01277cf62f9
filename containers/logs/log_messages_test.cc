#include "containers/logs/log_messages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using testing::HasSubstr;
using testing::Not;
using namespace std::string_literals;

constexpr WallTime kMessageTime{1'767'323'045'006'007'008};  // 2026-01-02T03:04:05.006007008Z

LoggerConfig collector_config(LogAttributes values) {
  values.insert({{"id", "0123456789abcdef"}, {"name", "web"}, {"tag", "t"}});
  // The settings take the same way as from shoald to shoal-log.
  return LoggerConfig::parse(LoggerConfig{values, {{"com.x-team", "a\nb"}}}.text());
}

std::string encoded(const LogAttributes& values, bool from_stderr = false, long offset = 0,
                    std::string_view text = "hi") {
  const LoggerConfig config = collector_config(values);
  return LogEncoder(config, {"h1", 7, "e"}).encode({kMessageTime, from_stderr, true, text}, offset);
}

TEST(LogMessages, SyslogHasDockersFormats) {
  EXPECT_EQ(encoded({{"driver", "syslog"}}), "<30>Jan  2 03:04:05 t[7]: hi\n");
  EXPECT_EQ(encoded({{"syslog-format", "rfc3164"}, {"syslog-facility", "16"}}, true, -14'400),
            "<131>Jan  1 23:04:05 h1 t[7]: hi\n");
  EXPECT_EQ(encoded({{"syslog-format", "rfc5424"}}, false, 19'800),
            "<30>1 2026-01-02T08:34:05+05:30 h1 t 7 t - hi\n");
  EXPECT_EQ(encoded({{"syslog-format", "rfc5424micro"}, {"transport", "tls"}}),
            "48 <30>1 2026-01-02T03:04:05.006007Z h1 t 7 t - hi\n");
  EXPECT_EQ(encoded({{"driver", "syslog"}}, false, 0, ""), "");
}

TEST(LogMessages, JournalFieldsHaveValidNamesAndKeepNewlines) {
  const std::string message = encoded({{"driver", "journald"}}, true);
  EXPECT_THAT(message, testing::StartsWith("MESSAGE=hi\nPRIORITY=3\n"));
  EXPECT_THAT(message, HasSubstr("\nCOM_X_TEAM\n\3\0\0\0\0\0\0\0a\nb\n"s));
  EXPECT_THAT(message, HasSubstr("\nCONTAINER_ID=0123456789ab\n"));
  EXPECT_THAT(message, HasSubstr("\nSYSLOG_IDENTIFIER=t\n"));
}

TEST(LogMessages, ThePartsOfALongLineShareAnId) {
  const LoggerConfig config = collector_config({{"driver", "journald"}});
  LogEncoder encoder(config, {"h1", 7, "e"});
  EXPECT_THAT(encoder.encode({kMessageTime, false, false, "a"}, 0),
              HasSubstr("ID=e-1\nCONTAINER_PARTIAL_ORDINAL=1\nCONTAINER_PARTIAL_LAST=false\n"));
  EXPECT_THAT(encoder.encode({kMessageTime, true, true, "other"}, 0), Not(HasSubstr("PARTIAL")));
  EXPECT_THAT(encoder.encode({kMessageTime, false, true, "b"}, 0),
              HasSubstr("ID=e-1\nCONTAINER_PARTIAL_ORDINAL=2\nCONTAINER_PARTIAL_LAST=true\n"));
  EXPECT_THAT(encoder.encode({kMessageTime, false, true, "c"}, 0), Not(HasSubstr("PARTIAL")));
}

TEST(LogMessages, GelfOverTcpEndsWithANullByte) {
  const std::string message = encoded({{"driver", "gelf"}, {"transport", "tcp"}});
  EXPECT_THAT(message, testing::StartsWith(R"({"version":"1.1","host":"h1","short_message":"hi",)"
                                           R"("timestamp":1767323045.006,"level":6,)"
                                           R"("_com.x-team":"a\nb",)"));
  EXPECT_THAT(message, testing::EndsWith("\"_tag\":\"t\"}\0"s));
}

}  // namespace
}  // namespace shoal::worker

// Encodes log lines as the messages that Docker's drivers send. Pure.
//
//     syslog    RFC 3164 or RFC 5424. Over TLS, the latter has the framing of RFC 5425.
//     journald  systemd's native journal protocol
//     gelf      GELF 1.1, without the compression and the chunks of UDP
//     fluentd   the Message Mode of the Forward protocol
#pragma once

#include <array>
#include <string>

#include "containers/logs/logger_config.h"

namespace shoal::worker {

struct LogOrigin {
  std::string hostname;
  int pid = 0;
  std::string epoch;  // unique for each start of a container
};

class LogEncoder {
 public:
  LogEncoder(const LoggerConfig& config, LogOrigin origin);

  // Returns an empty string for a line that the driver skips. `utc_offset` is the local time
  // zone's, in seconds.
  std::string encode(const LogLine& line, long utc_offset);
  // Identifies the last message. fluentd's acknowledgement contains it.
  std::string message_id() const { return origin_.epoch + "-" + std::to_string(count_); }

 private:
  // A part of a line that was too long. The ordinal is 0 for a whole line.
  struct Part {
    std::string id;
    uint64_t ordinal = 0;
  };

  std::string syslog(const LogLine& line, long utc_offset) const;
  std::string journald(const LogLine& line, const Part& part) const;
  std::string gelf(const LogLine& line) const;
  std::string fluentd(const LogLine& line, const Part& part) const;

  const LoggerConfig& config_;
  const LogOrigin origin_;
  LogAttributes fields_;  // the same in every message
  uint64_t count_ = 0;
  std::array<Part, 2> parts_;  // of stdout and stderr
};

}  // namespace shoal::worker

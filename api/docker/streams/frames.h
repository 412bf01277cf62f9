// The format in which Docker sends a process's output, for attach, exec and all logs.
//
// With a terminal, the output is sent unchanged. Otherwise each chunk follows a header of eight
// bytes: the stream's number, three zeros, and the chunk's length as 32 bits in big-endian order.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/types/time.h"

namespace shoal::api::docker {

// Clients report the text of a kSystemError frame as an error of the daemon.
enum class OutputStream : uint8_t { kStdout = 1, kStderr = 2, kSystemError = 3 };

// Clients of API versions before 1.42 know only the raw type, although they expect frames.
inline std::string_view output_content_type(bool tty, int api_version) {
  return tty || api_version < 42 ? "application/vnd.docker.raw-stream"
                                 : "application/vnd.docker.multiplexed-stream";
}

inline void append_output(std::string& out, bool tty, OutputStream stream, std::string_view bytes) {
  if (!tty) {
    out += {static_cast<char>(stream), 0, 0, 0};
    for (const unsigned shift : {24U, 16U, 8U, 0U}) out += static_cast<char>(bytes.size() >> shift);
  }
  out += bytes;
}

// Appends "KEY=VALUE" to a comma-separated list, escaped as in a URL's query. Docker sorts by key.
inline void append_log_detail(std::string& details, std::string_view key, std::string_view value) {
  const auto append_escaped = [&details](std::string_view text) {
    constexpr std::string_view kHex = "0123456789ABCDEF";
    for (const char c : text) {
      const auto byte = static_cast<uint8_t>(c);
      if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
          c == '_' || c == '.' || c == '~') {
        details += c;
      } else if (c == ' ') {
        details += '+';
      } else {
        details += {'%', kHex[byte >> 4U], kHex[byte & 15U]};
      }
    }
  };
  if (!details.empty()) details += ',';
  append_escaped(key);
  details += '=';
  append_escaped(value);
}

// The options of a request for logs that decide how a line looks.
struct LogFormat {
  bool tty = false;
  bool timestamps = false;
  bool details = false;

  // Appends "[TIME ][DETAILS ]TEXT" as one frame. `text` includes its newline, if it has one.
  void append(std::string& out, bool from_stderr, WallTime time, std::string_view line_details,
              std::string_view text) const {
    std::string line;
    if (timestamps) line.append(to_rfc3339(time)).append(" ");
    if (details) line.append(line_details).append(" ");
    line += text;
    append_output(out, tty, from_stderr ? OutputStream::kStderr : OutputStream::kStdout, line);
  }
};

}  // namespace shoal::api::docker

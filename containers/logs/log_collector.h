// LogCollector is the forwarder's connection to a log collector. Its calls block.
//
// shoal-log is linked statically and starts with every container, so it contains neither a resolver
// nor TLS. It runs `getent` for a hostname, and `openssl s_client` for a TLS connection.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "containers/logs/logger_config.h"

namespace shoal::worker {

class LogCollector {
 public:
  // `on_stall` is called while the collector keeps the connection and accepts no data.
  LogCollector(const LoggerConfig& config, std::function<void()> on_stall)
      : config_(config), on_stall_(std::move(on_stall)) {}

  // Connects if necessary. After an error, the same message may be sent again, unless the error is
  // kInvalidArgument. The process must ignore SIGPIPE.
  Status send(const std::string& message, const std::string& id);
  // Waits until the TLS client has passed on everything.
  void finish();

 private:
  Status deliver(const std::string& message, const std::string& id);
  Status connect();
  Status connect_ip();
  Status connect_tls();
  Status write_all(std::string_view bytes);
  Status write_gelf_datagrams(const std::string& message, const std::string& id);
  Status await_text(int file, std::string_view text, int64_t timeout_ms) const;
  void disconnect();

  const LoggerConfig& config_;
  const std::function<void()> on_stall_;
  UniqueFd socket_;
  std::chrono::steady_clock::time_point connected_at_;
  pid_t tls_client_ = 0;
  UniqueFd tls_errors_;
};

}  // namespace shoal::worker

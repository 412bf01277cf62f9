// SystemdNotifier reports the daemon's state to systemd, as sd_notify(3) describes: one datagram of
// NAME=VALUE lines for each report. Without NOTIFY_SOCKET in the environment it sends nothing.
//
// Thread rule: only the main thread uses this class.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::node {

class SystemdNotifier {
 public:
  // Reads systemd's variables and removes them, so that child processes do not inherit them. It
  // must run before the first thread starts. An invalid value is logged and ignored.
  SystemdNotifier();

  bool enabled() const { return socket_.valid(); }
  // Half of WATCHDOG_USEC, or nothing if systemd does not watch this process.
  std::optional<std::chrono::microseconds> watchdog_interval() const { return watchdog_interval_; }

  // Extends the start timeout periodically until ready(), because a large state may take minutes to
  // load. This starts a thread, so the caller must have blocked the signals.
  void starting();
  void ready(const std::string& status);
  // Sends nothing if the status has not changed.
  void set_status(const std::string& status);
  void keep_alive();
  void stopping();

 private:
  Status open_socket(const std::string& address);
  void send(std::string_view lines);

  UniqueFd socket_;
  std::string address_;  // The bytes of sun_path. An abstract name starts with a zero byte.
  std::optional<std::chrono::microseconds> watchdog_interval_;
  std::string status_;
  bool failing_ = false;   // Belongs to extender_ while that thread runs.
  std::jthread extender_;  // Declared last, so it is joined first.
};

}  // namespace shoal::node

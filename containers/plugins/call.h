// A call of a Docker plugin, and the messages that all kinds of plugins share. Errors are as in
// answer.h. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::worker::plugin {

inline constexpr size_t kMaxAnswer = 256 << 10;  // bytes; a join with 256 routes has 30 KB

struct Call {
  std::string plugin;
  std::string method;  // "NetworkDriver.Join"
  std::string body;    // JSON
  size_t max_answer = kMaxAnswer;

  friend bool operator==(const Call&, const Call&) = default;
};

struct Abilities {
  bool networks = false;
  bool addresses = false;
  bool volumes = false;
};
Call activate(const std::string& plugin);
Result<Abilities> parse_activation(std::string_view answer);

// Reads a response that only says whether the call succeeded.
Status parse_done(std::string_view answer);

}  // namespace shoal::worker::plugin

// Reads the keys for the container runtime, which have the form of daemon.json. Pure.
#pragma once

#include <string_view>

#include "node/config/config.h"

namespace shoal::node {

// An error never repeats a proxy's URL, which may hold a password.
Status take_proxies(const Value& value, std::string_view key, Config& out);
Result<worker::DefaultUlimits> default_ulimits_of(const Value& value, std::string_view key);
// load_config() checks the driver and its options together.
Result<std::string> log_driver_of(const Value& value, std::string_view key);
Result<std::map<std::string, std::string>> log_opts_of(const Value& value, std::string_view key);

}  // namespace shoal::node

// Reads the keys `runtimes` and `default-runtime`, with dockerd's rules. Pure.
//
// 0.3.0 ignored both keys in a daemon.json, so there a mistake is only a warning: the runtime is
// left out, and runc stays the default. In shoald.toml, a mistake is an error.
#pragma once

#include <string>

#include "node/config/config.h"

namespace shoal::node {

inline constexpr char kRuntimesKey[] = "runtimes";
inline constexpr char kDefaultRuntimeKey[] = "default-runtime";

// Removes both keys from `root`.
Status take_runtimes(Table& root, Dialect dialect, Config& out);

// Returns the warning that runc is the default after all.
std::string ignored_default_runtime(const std::string& reason);
// Makes runc the default, with that warning.
void ignore_default_runtime(const std::string& reason, Config& out);

}  // namespace shoal::node

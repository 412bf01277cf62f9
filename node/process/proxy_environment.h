// Exports the configured proxies to the programs that the daemon runs, such as skopeo. As in
// dockerd, they replace the variables that the daemon was started with. Connections between nodes
// never use a proxy.
#pragma once

#include <cstdlib>

#include "node/config/config.h"

namespace shoal::node {

// Changing the environment is safe only while the process has one thread.
inline void export_proxies(const Config& config) {
  const auto set = [](const char* upper, const char* lower, const auto& value) {
    if (!value) return;
    setenv(upper, value->c_str(), 1);
    setenv(lower, value->c_str(), 1);
  };
  set("HTTP_PROXY", "http_proxy", config.http_proxy);
  set("HTTPS_PROXY", "https_proxy", config.https_proxy);
  set("NO_PROXY", "no_proxy", config.no_proxy);
}

}  // namespace shoal::node

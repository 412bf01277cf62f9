// The default bridge has no names, so its containers get their name files as in Docker: with the
// host's name servers, and with their links in `hosts`.
#pragma once

#include <string_view>

namespace shoal::worker {

constexpr bool is_default_bridge(std::string_view network_name) { return network_name == "bridge"; }

}  // namespace shoal::worker

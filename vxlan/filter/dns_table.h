// "table ip shoal-dns" in an endpoint's namespace. It redirects DNS queries for 127.0.0.11 port 53,
// over UDP and TCP, to the daemon's port there, and makes the answers come from port 53. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr std::string_view kDnsTable = "shoal-dns";

nft::Table render_dns_table(uint16_t port);

}  // namespace shoal::vxlan

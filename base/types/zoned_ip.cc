#include "base/types/zoned_ip.h"

#include <algorithm>

namespace shoal {

Result<ZonedIp> ZonedIp::parse(std::string_view text) {
  constexpr size_t kMaxInterfaceName = 15;  // IFNAMSIZ without the terminator
  const size_t percent = text.find('%');
  const Ip ip = SHOAL_TRY(Ip::parse(text.substr(0, percent)));
  if (percent == std::string_view::npos) return ZonedIp(ip);
  if (!ip.is_v6() || !ip.is_link_local()) {
    return invalid_argument("address " + ip.str() +
                            " cannot have a zone: only IPv6 link-local addresses have one");
  }
  const std::string_view zone = text.substr(percent + 1);
  const auto allowed = [](char c) { return c > ' ' && c <= '~' && c != '/' && c != '%'; };
  if (zone.empty() || zone.size() > kMaxInterfaceName || !std::ranges::all_of(zone, allowed)) {
    return invalid_argument("invalid zone of address " + ip.str() +
                            ": expected an interface name or index after the %");
  }
  return ZonedIp(ip, std::string(zone));
}

}  // namespace shoal

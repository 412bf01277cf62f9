#include "worker/dns/policy/resolv_conf.h"

#include <algorithm>

#include "base/types/strings.h"

namespace shoal::worker::dns {
namespace {

constexpr std::string_view kBlank = " \t\r";
constexpr std::string_view kKeyword = "nameserver";

}  // namespace

std::vector<UpstreamAddress> upstreams_of_resolv_conf(std::string_view text) {
  std::vector<UpstreamAddress> upstreams;
  const Ip self = Ip::v4(0x7f00000b);
  for (std::string_view line : split(text, '\n')) {
    // The keyword starts the line (resolv.conf(5)); only blanks may be before it.
    line = trim(line, kBlank);
    if (!line.starts_with(kKeyword)) continue;
    line.remove_prefix(kKeyword.size());
    const size_t start = line.find_first_not_of(kBlank);
    if (start == std::string_view::npos || start == 0) continue;
    line.remove_prefix(start);
    const std::string_view word = line.substr(0, line.find_first_of(" \t\r#;"));
    Result<ZonedIp> server = ZonedIp::parse(word);
    // The C library ignores a zone that it cannot use, and keeps the address.
    if (!server) server = ZonedIp::parse(word.substr(0, word.find('%')));
    if (!server || server->ip == self || server->ip.is_unspecified()) continue;
    const UpstreamAddress upstream(*server);
    if (std::find(upstreams.begin(), upstreams.end(), upstream) == upstreams.end()) {
      upstreams.push_back(upstream);
    }
  }
  return upstreams;
}

}  // namespace shoal::worker::dns

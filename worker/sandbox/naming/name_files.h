// What resolv.conf and hosts say to a workload whose names these are. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "worker/sandbox/naming/space_names.h"

namespace shoal::worker {

struct ResolvConf {
  std::vector<std::string> servers;
  std::vector<std::string> search;
  std::vector<std::string> options;
  std::vector<std::string> others{};  // whole lines, such as "sortlist ..."
};
ResolvConf parse_resolv_conf(std::string_view text);

// The search list and options are those of the endpoints, else those of `host`, the host's own
// resolv.conf. The resolver at 127.0.0.11 comes with ndots:0, unless the options have an ndots.
std::string render_resolv_conf(const SpaceNames& names, std::string_view host);
// Of a namespace without that resolver: `host`, but for the servers, search list and options that
// `names` has.
std::string render_direct_resolv_conf(const SpaceNames& names, std::string_view host);
// Loopback, the hosts asked for, and the hostname at the endpoints' addresses.
std::string render_hosts(const SpaceNames& names);
// Returns a hosts file of render_hosts() without the lines for the hostname of `names`.
std::string without_own_hosts(std::string_view hosts, const SpaceNames& names);

// What is to be in a file that holds `now`, where we wrote `before` and want `next`. As with
// Docker, a resolv.conf that the workload changed is its own, and lines that it added to hosts
// stay.
std::string merge_resolv_conf(const std::string& before, const std::string& now,
                              const std::string& next);
std::string merge_hosts(const std::string& before, const std::string& now, const std::string& next);

}  // namespace shoal::worker

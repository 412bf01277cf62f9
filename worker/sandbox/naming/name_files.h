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
};
ResolvConf parse_resolv_conf(std::string_view text);

// The resolver at 127.0.0.11; search list and options of the endpoints, else of `host`, the host's
// own resolv.conf; ndots:0 unless the endpoints say another.
std::string render_resolv_conf(const SpaceNames& names, std::string_view host);
// Of a namespace without that resolver: `host`, but for the servers, search list and options that
// `names` has.
std::string render_direct_resolv_conf(const SpaceNames& names, std::string_view host);
// Loopback, the hosts asked for, and the hostname at the endpoints' addresses.
std::string render_hosts(const SpaceNames& names);
// Returns `host`, the host's own hosts file, with a line for `hostname` unless that is empty.
std::string render_host_network_hosts(std::string host, const std::string& hostname);

// What is to be in a file that holds `now`, where we wrote `before` and want `next`. As with
// Docker, a resolv.conf that the workload changed is its own, and lines that it added to hosts
// stay.
std::string merge_resolv_conf(const std::string& before, const std::string& now,
                              const std::string& next);
std::string merge_hosts(const std::string& before, const std::string& now, const std::string& next);

}  // namespace shoal::worker

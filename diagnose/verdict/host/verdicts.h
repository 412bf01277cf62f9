// Turns the facts about one host into the findings of CheckHost. No function here does I/O.
//
// `host` is this host's name. A finding without nodes concerns this host alone.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/ip.h"
#include "base/types/time.h"
#include "proto/findings.h"

namespace shoal::diagnose::host_check {

struct Outcome {
  std::string detail;
  std::vector<diagnose::Finding> findings;
};

// Capitalizes the text, and ends it with a period.
std::string as_sentence(std::string text);
// Returns "a", "a and b" or "a, b and c".
std::string and_list(const std::vector<std::string>& items);

// Says that a check could not be done, which is not a fault of the host.
Outcome incomplete(const std::string& host, const std::string& check, const std::string& reason);

diagnose::Finding finding_of_warning(const std::string& host, const HealthWarning& warning);
// Says whether `fresh` reports the same condition as the warning.
bool repeats(const HealthWarning& warning, const diagnose::Finding& fresh);

// Required features are health warnings, so this judges only the optional ones.
Outcome judge_kernel(const std::string& host, const std::string& release,
                     const std::vector<std::string>& missing,
                     const std::vector<std::string>& esp_networks);

struct RuntimeFacts {
  std::string socket;
  std::string version;  // empty if containerd did not answer
  std::string error;
  bool hangs = false;
  // Why this host should have containerd. It is empty if nothing suggests that, because a host that
  // only attaches network namespaces needs none.
  std::string expected;
  std::string snapshotter_error;
  std::string root;  // the directory of its snapshots; empty if unknown
};
Outcome judge_runtime(const std::string& host, const RuntimeFacts& facts);

struct DiskFacts {
  std::string purpose;  // such as "the state directory"
  std::string path;
  uint64_t device = 0;
  uint64_t bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t inodes = 0;  // 0 on a file system without a fixed number
  uint64_t free_inodes = 0;
  bool read_only = false;
};
Outcome judge_disks(const std::string& host, const std::vector<DiskFacts>& disks);

Outcome judge_clock(const std::string& host, WallTime now, bool synchronized);
// This only reports an overdue renewal. diagnose_own_dates() reports an expired certificate.
Outcome judge_renewal(const std::string& host, WallTime issued, WallTime expires, WallTime now);
Outcome judge_certificate(const std::string& host, const std::string& certificate,
                          const std::string& roots, WallTime now);

struct HeldPort {
  std::string port;    // such as "7946/udp"
  std::string holder;  // such as "dockerd (pid 812)"
  bool needed = true;  // false: Only a feature that this node does not use needs the port.
};
Outcome judge_ports(const std::string& host, const std::vector<HeldPort>& held, bool member);

struct HostRoute {
  Prefix destination;
  std::string link;
  std::optional<Ip> gateway;
  bool own_link = false;  // The link belongs to one of Shoal's networks.
};
struct NetworkSubnet {
  std::string network;
  Prefix subnet;
  bool overlay = false;
  std::vector<Ip> taken{};  // a bridge's own address, and then those of its endpoints
};
// An address outside this host that the host must reach.
struct NeededAddress {
  Ip address;
  std::string owner;  // such as "a name server" or "node h2"
};
struct RouteFacts {
  std::vector<HostRoute> routes;
  std::vector<NetworkSubnet> subnets;
  std::vector<Prefix> local_pools;
  std::optional<Prefix> overlay_pool;  // the default pool, while this host is in no cluster
  std::vector<NeededAddress> needed{};
};
Outcome judge_routes(const std::string& host, const RouteFacts& facts);
// Returns a finding if the network's subnet hides one of the needed addresses.
std::optional<Finding> judge_hidden(const std::string& host, const NetworkSubnet& network,
                                    const RouteFacts& facts);
// Makes the failed hop of a path from a finding of either function.
Hop overlap_hop(std::string name, const std::string& host, Finding overlap);

struct ForwardingFacts {
  bool enabled = false;    // for IPv4
  bool may_enable = true;  // the configuration key ip-forward
  // The sysctls, with slashes, that are 0 although the networks of this host need them.
  std::vector<std::string> disabled;
};
Outcome judge_forwarding(const std::string& host, const ForwardingFacts& facts);

struct UpstreamFacts {
  std::string address;
  bool answered = false;
  bool no_route = false;
  std::string failure;
};
// `source` names where the upstreams are configured.
Outcome judge_upstreams(const std::string& host, const std::vector<UpstreamFacts>& upstreams,
                        const std::string& source, bool has_default_route);

// A DNS name that leads `workload` to one of several projects or services.
struct Ambiguity {
  std::string workload;
  std::map<std::string, std::string> owners;  // Each maps to a name that only this owner has.
};
Outcome judge_names(const std::map<std::string, Ambiguity>& ambiguous);

}  // namespace shoal::diagnose::host_check

// SpaceNames: what the endpoints of one namespace want of names, joined in the order of their
// attachment; read from what users write (manager::NameSettings). Pure.
//
//     links      ENDPOINT[:ALIAS]                 as Docker's --link
//     hosts      NAME:ADDRESS, NAME=ADDRESS       as --add-host; [ADDRESS] too, and for it
//                                                 "host-gateway": this host, at the addresses that
//                                                 its configuration says, else at those it has on
//                                                 the endpoint's own bridge
//     search     DOMAIN, or "." for none          as --dns-search
//     options    those of resolv.conf(5)          as --dns-option
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/container/name_rules.h"
#include "model/objects.h"
#include "worker/dns/policy/space_settings.h"

namespace shoal::worker {

// Whether this host has addresses on it, at which its endpoints reach the host.
bool has_host(const manager::Network& network);

using shoal::check_names;

struct HostsLine {
  Ip ip;
  std::string names;  // separated by blanks

  friend bool operator==(const HostsLine&, const HostsLine&) = default;
};

// A name that was asked for as "host-gateway", with this host's addresses on that network.
struct HostGateway {
  std::string name;
  std::vector<Ip> ips;

  friend bool operator==(const HostGateway&, const HostGateway&) = default;
};

// The name servers that resolv.conf lists. As in Docker, the default bridge uses the upstreams
// directly, if it can reach any. The network "host" has no such choice, and keeps kEmbedded.
enum class NameServers : uint8_t { kEmbedded, kUpstreamsV4, kUpstreams };

struct SpaceNames {
  dns::SpaceSettings resolver;
  std::string hostname;               // the first that was given
  std::vector<std::string> search;    // empty: the host's
  std::vector<std::string> options;   // empty: the host's
  std::vector<HostsLine> hosts;       // beyond those that every hosts file has
  std::vector<HostGateway> gateways;  // add_defaults() makes hosts of them
  std::vector<HostsLine> own{};       // the hostname of each endpoint at its addresses
  std::string domainname{};           // It qualifies the names in `own`.
  bool ipv6 = true;                   // false: the namespace has no IPv6, not even ::1
  NameServers servers = NameServers::kEmbedded;
  std::vector<ZonedIp> default_servers{};  // of the configuration; empty: the host's

  friend bool operator==(const SpaceNames&, const SpaceNames&) = default;
};

// Adds what `endpoint` of `network` wants. What check_names() would refuse (another version's
// manager may have let it pass) is left out.
void add_names(SpaceNames& to, const manager::Endpoint& endpoint, const manager::Network& network);
// Adds those of a later attachment.
void merge_names(SpaceNames& to, SpaceNames later);

// What the host's configuration says.
struct NameDefaults {
  // For endpoints that say nothing of them.
  std::vector<std::string> search;
  std::vector<std::string> options;
  // Where "host-gateway" is, one of each family at most; empty: at has_host()'s addresses.
  std::vector<Ip> host_gateway;
  std::vector<ZonedIp> servers{};
};
void add_defaults(SpaceNames& to, const NameDefaults& defaults);

// The names of an endpoint beside its own: aliases, and its hostname as with Docker.
std::vector<std::string> further_names(const manager::EndpointSpec& spec);

}  // namespace shoal::worker

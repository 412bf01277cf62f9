// What the endpoints of one namespace want of its resolver, beyond the names of their networks.
#pragma once

#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/zoned_ip.h"
#include "worker/dns/codec/name.h"

namespace shoal::worker::dns {

// Another endpoint of `network`, under a name that only this namespace sees.
struct LinkedName {
  Name alias;
  Name endpoint;
  NetworkId network;

  friend bool operator==(const LinkedName&, const LinkedName&) = default;
};

struct HostName {
  Name name;
  Ip ip;

  friend bool operator==(const HostName&, const HostName&) = default;
};

struct SpaceSettings {
  // Upstreams in place of the host's, asked from inside the namespace; none: the host's.
  std::vector<ZonedIp> servers;
  std::vector<HostName> hosts;    // told before anything else
  std::vector<LinkedName> links;  // told next
  // The user chose ndots > 0: a single label is answered empty rather than asked of upstreams, so
  // that the client goes on with its search list.
  bool keeps_single_labels = false;
  std::string project{};  // The names of this stack or Compose project come first.

  friend bool operator==(const SpaceSettings&, const SpaceSettings&) = default;
};

}  // namespace shoal::worker::dns

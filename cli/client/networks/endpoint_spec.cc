#include "cli/client/networks/endpoint_spec.h"

namespace shoal::cli {

common::EndpointSpec endpoint_spec(const EndpointFlags& flags) {
  common::EndpointSpec out;
  for (const auto& alias : flags.aliases) out.add_aliases(alias);
  for (const auto& address : {flags.ip, flags.ip6}) {
    if (!address.empty()) out.add_addresses(address);
  }
  for (const auto& link : flags.links) out.mutable_names()->add_links(link);
  out.mutable_driver_options()->insert(flags.driver_options.begin(), flags.driver_options.end());
  out.set_mac(flags.mac);
  out.set_gateway_priority(flags.gateway_priority);
  for (const auto& address : flags.link_local) out.add_link_local(address);
  return out;
}

void put_names(const NameFlags& flags, common::NameSettings& out) {
  out.set_hostname(flags.hostname);
  out.mutable_servers()->Assign(flags.servers.begin(), flags.servers.end());
  out.mutable_search()->Assign(flags.search.begin(), flags.search.end());
  out.mutable_options()->Assign(flags.options.begin(), flags.options.end());
  out.mutable_hosts()->Assign(flags.hosts.begin(), flags.hosts.end());
}

}  // namespace shoal::cli

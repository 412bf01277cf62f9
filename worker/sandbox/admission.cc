#include "worker/sandbox/admission.h"

#include <algorithm>

namespace shoal::worker {
namespace {

// Names the first option of the request that the endpoint does not have, or returns null. A request
// may omit aliases, addresses, DNS settings and the interface name.
const char* differing_option(const AttachRequest& request, const Attachment& record) {
  const manager::EndpointSpec& asked = request.spec;
  const manager::EndpointSpec& held = record.endpoint.spec;
  const auto has_address = [&](const Ip& ip) {
    return std::ranges::any_of(record.endpoint.addresses,
                               [&](const Prefix& address) { return address.ip == ip; });
  };
  if (request.owner != record.owner) return "owner";
  if (asked.name != held.name) return "name";
  if (asked.ports != held.ports) return "published ports";
  if (asked.driver_options != held.driver_options) return "driver options";
  if (asked.mac && *asked.mac != record.endpoint.mac) return "MAC address";
  if (asked.link_local != held.link_local) return "link-local addresses";
  if (asked.gateway_priority != held.gateway_priority) return "gateway priority";
  if (!asked.policy.empty() && asked.policy != held.policy) return "network policy";
  if (!request.ifname.empty() && request.ifname != record.ifname) return "interface name";
  if (!std::ranges::all_of(asked.addresses, has_address)) return "addresses";
  if (!asked.aliases.empty() && !std::ranges::is_permutation(asked.aliases, held.aliases)) {
    return "aliases";
  }
  if (asked.names != manager::NameSettings() && asked.names != held.names) return "DNS settings";
  return nullptr;
}

// CNI identifies an attachment by its container and interface name, whatever the network.
bool is_further_interface(const AttachRequest& request, const Attachment& record) {
  return !request.owner.empty() && !record.owner.empty() && !record.handed_over &&
         request.owner != record.owner && !request.ifname.empty() &&
         request.ifname != record.ifname;
}

bool is_none_network(const manager::Network* network) {
  return network != nullptr && network->spec.driver == "null";
}

}  // namespace

Result<std::optional<Attached>> admit(const AttachRequest& request, const manager::Network* network,
                                      const std::vector<SandboxResolvers::Member>& members) {
  // Many workloads share the host's namespace, and each has its own endpoint on "host".
  const bool shared = network != nullptr && network->spec.driver == "host";
  for (const SandboxResolvers::Member& member : members) {
    const Attachment& record = member.endpoint->record;
    if (network == nullptr || record.endpoint.network_id != network->id) continue;
    if (shared && record.endpoint.spec.name != request.spec.name) continue;
    if (is_further_interface(request, record)) continue;
    const char* const option = differing_option(request, record);
    if (option == nullptr) {
      return std::optional(Attached{record.endpoint, record.ifname, record.mtu, record.generation});
    }
    return already_exists("this namespace is already attached to network " + record.network_name +
                          " as endpoint " + record.endpoint.spec.name + " (" + record.ifname +
                          "), and the request differs in its " + option +
                          ": detach that endpoint first");
  }
  if (members.empty()) return std::optional<Attached>();
  if (is_none_network(network)) {
    return conflict(
        "cannot attach to network \"none\": the namespace is on another network; detach it from "
        "there first");
  }
  if (is_none_network(members.front().network)) {
    return conflict(
        "cannot attach to another network: the namespace is on network \"none\"; detach it from "
        "there first");
  }
  return std::optional<Attached>();
}

}  // namespace shoal::worker

// What a network plugin is asked and what it answers: libnetwork's remote driver and IPAM protocols
// (moby: libnetwork/docs/remote.md, ipam.md) as values.
//
//     POST /<method>      { "NetworkID": ..., ... }
//     200                 { "Err": "" } or { "Error": "" }, and what was asked for
//
// A plugin is hostile or broken until its answer is parsed: every list and text is bounded, and
// what cannot be is refused here (kDataLoss), before anything is made of it. What the plugin
// refuses is kConflict with its own words. Refusals are without its name: who calls adds that.
// Pure.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "containers/plugins/call.h"
#include "model/objects.h"
#include "worker/host/plugins/join_answer.h"
#include "worker/host/publish/publish.h"

namespace shoal::worker::plugin {

inline constexpr size_t kMaxWays = 256;     // of one endpoint, beside its network's own
inline constexpr size_t kMaxPoolId = 1024;  // opaque, kept with the network

// An address pool of an IPAM plugin: one subnet of a network.
struct Pool {
  std::string id;  // the plugin's name for it
  Prefix subnet;

  friend bool operator==(const Pool&, const Pool&) = default;
};

// The pool 0.0.0.0/0 or ::/0. It is no subnet of the network: the driver or the IPAM plugin gives
// each endpoint any address it likes.
struct OpenPool {
  Family family = Family::kV4;
  std::optional<Prefix> gateway;
};

// The facts that CreateNetwork reports about the IPAM driver, in addition to the subnets.
struct Addressing {
  std::string space = "LocalDefault";
  std::vector<OpenPool> open_pools;
};

// --- NetworkDriver ---

Call get_capabilities(const std::string& plugin);
// Whether its networks are a whole cluster's, and not one host's.
Result<bool> parse_is_global(std::string_view answer);

// Reads GwAllocChecker from the capabilities: the driver answers GwAllocCheck.
Result<bool> parse_checks_gateways(std::string_view answer);
Call check_gateways(const std::string& plugin, const manager::NetworkSpec& spec);
// Returns the families for which the driver wants no gateway address to be allocated.
Result<std::set<Family>> parse_skipped_gateways(std::string_view answer);

Call create_network(const std::string& plugin, const manager::Network& network,
                    const Addressing& addressing = {});
Call delete_network(const std::string& plugin, const NetworkId& network);
// `ports`: as `-p` says them; whether and how it publishes them is the plugin's business.
Call create_endpoint(const std::string& plugin, const manager::Endpoint& endpoint,
                     const std::vector<PortSpec>& ports);
// Returns `endpoint` with the addresses and the MAC address that the driver chose. The driver may
// only choose those that the endpoint does not have yet.
Result<manager::Endpoint> parse_endpoint(std::string_view answer, manager::Endpoint endpoint);
Call join(const std::string& plugin, const manager::Endpoint& endpoint, const std::string& sandbox,
          const std::vector<PortSpec>& ports);
Result<JoinAnswer> parse_join(std::string_view answer);
Call program_external(const std::string& plugin, const manager::Endpoint& endpoint,
                      const std::vector<PortSpec>& ports);
Call revoke_external(const std::string& plugin, const manager::Endpoint& endpoint);
Call leave(const std::string& plugin, const manager::Endpoint& endpoint);
Call delete_endpoint(const std::string& plugin, const manager::Endpoint& endpoint);

// --- IpamDriver ---

struct IpamCapabilities {
  bool needs_mac = false;     // RequiresMACAddress
  bool needs_replay = false;  // RequiresRequestReplay
};
Call get_ipam_capabilities(const std::string& plugin);
Result<IpamCapabilities> parse_ipam_capabilities(std::string_view answer);

Call get_address_spaces(const std::string& plugin);
Result<std::string> parse_local_space(std::string_view answer);
// If `asked` has no subnet, the plugin chooses one.
Call request_pool(const std::string& plugin, const std::string& space,
                  const manager::SubnetSpec& asked, Family family,
                  const std::map<std::string, std::string>& options);
Result<Pool> parse_pool(std::string_view answer, Family family);
// Returns the gateway that the answer to RequestPool names in its Data, if any.
Result<std::optional<Prefix>> parse_pool_gateway(std::string_view answer, Family family);
Call release_pool(const std::string& plugin, const Pool& pool);

enum class AddressUse { kGateway, kAuxiliary, kEndpoint };
// A zero `mac` is not sent.
Call request_address(const std::string& plugin, const Pool& pool, const std::optional<Ip>& asked,
                     AddressUse use, const Mac& mac);
Result<Prefix> parse_address(std::string_view answer, const Pool& pool);
Call release_address(const std::string& plugin, const Pool& pool, const Ip& ip);

}  // namespace shoal::worker::plugin

#include "manager/dispatcher/recovery_reports.h"

#include <algorithm>

#include "manager/control/down_nodes.h"
#include "manager/control/encryption.h"
#include "manager/orchestrator/recovery_wait.h"

namespace shoal::manager {
namespace {

// A host that joined after the backup is refused, and keeps its tasks. A slot may run there unless
// the reporting node saw all the replicas serve on known nodes.
void add_unknown_hosts(const Store& store, const Holdings& holdings,
                       const SummarizeContainer& summarize, NodeRecovery& recovery) {
  const auto is_unknown = [&](const NodeId& id) {
    return holdings.hostnames.contains(id) && store.node(id) == nullptr && !store.was_removed(id);
  };
  const auto any = std::ranges::find_if(holdings.hostnames,
                                        [&](const auto& host) { return is_unknown(host.first); });
  if (any == holdings.hostnames.end()) return;
  for (const auto& [name, nodes] : holdings.backends) {
    const Service* service = store.service_named(name);
    if (service == nullptr || !has_waiting_slots(store, *service, summarize)) continue;
    if (const auto host = std::ranges::find_if(nodes, is_unknown); host != nodes.end()) {
      recovery.elsewhere[name] = holdings.hostnames.at(*host);
    } else if (nodes.size() < service->spec.replicas) {
      recovery.elsewhere.try_emplace(name, any->second);
    }
  }
}

Result<Command> adopt(const Store& store, const Node& node, const Endpoint& endpoint,
                      control::Draw draw) {
  const Network* network = store.network(endpoint.network_id);
  if (network == nullptr || store.endpoint(endpoint.id) != nullptr ||
      control::was_released_by_force(store, endpoint.id)) {
    return conflict("the endpoint is known, or cannot return");
  }
  if (is_encrypted(network->spec)) {
    SHOAL_TRY(
        control::check_can_encrypt(store.node_name(node.id), node.description, network->spec));
  }
  EndpointSpec spec = endpoint.spec;
  spec.addresses.clear();
  for (const Prefix& address : endpoint.addresses) spec.addresses.push_back(address.ip);
  spec.mac = endpoint.mac;
  return control::attach_endpoint(store, endpoint.id, network->id.str(), node.id, std::move(spec),
                                  draw);
}

// The nodes that knew of the lost update use this transport already, so no stage comes before the
// last. The command has no expected version, because it must also overtake an older update.
UpdateNetwork encrypted_again(const NetworkId& network, OverlayTransport transport) {
  UpdateNetwork op{network};
  op.update.stage = NetworkUpdate::Stage::kFinish;
  op.update.to = transport;
  op.update.edit.encrypted = true;
  if (transport == OverlayTransport::kEsp) op.update.edit.back_end = kEspBackEnd;
  op.update.force = true;
  return op;
}

// A node that reports late, or for a second time, may not have heard of a decryption since the
// recovery.
bool is_outdated_encryption(const Network& network, const Node& node) {
  const WallTime recovery = node.recovery.awaited_since;
  return recovery == WallTime() ||
         (network.update.edit.encrypted == false && network.updated_at > recovery);
}

}  // namespace

std::vector<Command> plan_holdings(const Store& store, const Node& node, const Holdings& holdings,
                                   const SummarizeContainer& summarize, control::Draw draw) {
  std::set<std::pair<NetworkId, Ip>> heard(holdings.addresses.begin(), holdings.addresses.end());
  std::set<NetworkId> networks;
  for (const auto& [network, ip] : heard) networks.insert(network);
  for (const NetworkId& network : networks) {
    if (store.network(network) == nullptr) continue;
    for (const Endpoint* known : store.endpoints_of(network)) {
      for (const Prefix& address : known->addresses) heard.erase({network, address.ip});
    }
  }
  NodeRecovery recovery = node.recovery;
  add_unknown_hosts(store, holdings, summarize, recovery);
  std::vector<RecoverNode> reports;
  reports.push_back({node.id, std::move(recovery)});
  for (const auto& [network, ip] : heard) {
    if (store.network(network) == nullptr) continue;
    if (reports.back().quarantined.size() == kMaxQuarantinedAtOnce) reports.push_back({node.id});
    reports.back().quarantined.push_back({network, ip, draw.now + kRecoveryQuarantine});
  }
  std::vector<Command> out;
  for (const auto& [id, transport] : holdings.encrypted) {
    const Network* network = store.network(id);
    if (network == nullptr || is_encrypted(network->spec)) continue;
    if (is_outdated_encryption(*network, node)) continue;
    out.push_back({draw.now, 0, encrypted_again(id, transport)});
  }
  out.reserve(out.size() + reports.size());
  for (RecoverNode& report : reports) out.push_back({draw.now, 0, std::move(report)});
  // The renames come first, because a newer endpoint may have taken an old name.
  for (const Endpoint& endpoint : holdings.endpoints) {
    const Endpoint* known = store.endpoint(endpoint.id);
    if (known == nullptr || known->spec.name == endpoint.spec.name) continue;
    out.push_back({draw.now, 0, RenameEndpoint{endpoint.id, node.id, endpoint.spec.name}});
  }
  // A requested address leaves its quarantine.
  for (const Endpoint& endpoint : holdings.endpoints) {
    if (auto command = adopt(store, node, endpoint, draw)) out.push_back(*std::move(command));
  }
  return out;
}

void RecoveryReports::take(const NodeId& node, std::set<std::string> services) {
  if (services.size() > kMaxStoppingServices) services = {""};
  unknown_[node] = std::move(services);
  review();
}

std::vector<RecoverNode> RecoveryReports::take_commands(Instant now) {
  std::vector<RecoverNode> out;
  if (now < due_) return out;
  for (const NodeId& id : store_.recovering_nodes()) {
    const NodeRecovery& stored = store_.node(id)->recovery;
    NodeRecovery next = stored;
    if (const auto reported = unknown_.find(id); reported != unknown_.end()) {
      next.awaited_since = {};
      next.stopping = reported->second;
    }
    // Such a host never reports, so its release must outlast the label.
    std::erase_if(next.elsewhere, [this](const auto& each) {
      const Service* service = store_.service_named(each.first);
      return service != nullptr && has_recovery_token(store_, *service);
    });
    if (next != stored) out.push_back({id, std::move(next)});
  }
  due_ = out.empty() ? Instant::max() : now + kRetry;
  return out;
}

}  // namespace shoal::manager

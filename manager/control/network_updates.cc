#include "manager/control/network_updates.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/control/encryption.h"
#include "manager/control/network_spec.h"
#include "manager/control/queries.h"
#include "manager/store/cluster_version.h"
#include "manager/store/network_edit.h"
#include "model/container/project.h"
#include "model/network_protections.h"
#include "model/quote.h"
#include "model/rules/rules.h"

namespace shoal::manager::control {
namespace {

// An encrypted network keeps its back end unless the options name one.
Status resolve_updated_options(const Store& store, const NetworkSpec& present,
                               const Labels& options, NetworkEdit& edit) {
  if (options.empty()) return ok_status();
  for (const auto& [key, value] : options) {
    if (key == kEncryptedOption || key == kEncryptionOption) continue;
    return invalid_argument(
        format(R"(option {} cannot be updated: only "encrypted" and "encryption" can change)",
               quote_input(key)));
  }
  NetworkSpec asked;
  asked.options = options;
  asked = SHOAL_TRY(normalise(std::move(asked)));
  edit.encrypted = is_encrypted(asked);
  if (is_encrypted(asked) && is_encrypted(present) && !options.contains(kEncryptionOption)) {
    asked.options = present.options;
  } else {
    choose_back_end(asked, store.nodes());
  }
  const auto back_end = asked.options.find(kEncryptionOption);
  if (back_end != asked.options.end()) edit.back_end = back_end->second;
  return ok_status();
}

Status check_updated_labels(const Store& store, const NetworkSpec& present,
                            const NetworkEdit& edit) {
  NetworkSpec named;
  named.labels = edit.added_labels;
  SHOAL_TRY(check_protections(named));
  for (const std::string& key : edit.removed_labels) {
    if (named.labels.try_emplace(key).second) continue;
    return invalid_argument(
        format("label {} is both added and removed: specify only one", quote_input(key)));
  }
  SHOAL_TRY(check_labels("labels", named.labels));

  // A stack finds its networks by this label, and would try to create this one again.
  const std::string stack = project_in_label(present.labels, kStackLabel);
  if (stack.empty() || stack == project_in_label(edited_spec(present, edit).labels, kStackLabel)) {
    return ok_status();
  }
  for (const Service* service : store.services()) {
    if (project_in_label(service->spec.labels, kStackLabel) != stack) continue;
    return conflict(
        format("label {} cannot change while stack {} has services, because the stack finds its "
               "network by it",
               std::string(kStackLabel), quote_input(stack)));
  }
  return ok_status();
}

Status check_added_subnet_routes(const Store& store, const Network& network,
                                 const NetworkEdit& edit) {
  for (const Prefix& subnet : edit.added_subnets) {
    if (std::ranges::contains(network.subnets, subnet, &Subnet::prefix)) continue;
    for (const HostRoute& route : host_routes(store)) {
      if (!route_takes_addresses(route.prefix) || !route.prefix.overlaps(subnet)) continue;
      return conflict(format("subnet {} overlaps the route {} of node {}: choose another subnet",
                             subnet.str(), route.prefix.str(), route.node));
    }
  }
  return ok_status();
}

// A task tells the nodes that forward to it apart by the last 16 bits of their addresses
// (vxlan/filter/ingress_return.cc).
Status check_added_ingress_subnets(const Network& network, const NetworkEdit& edit) {
  const auto low_bits = [](const Prefix& subnet) {
    constexpr unsigned kMask = 0xffff;
    return Prefix{Ip::from_number(Family::kV4, subnet.first().number() & kMask),
                  std::max<uint8_t>(subnet.length, 16)};
  };
  std::vector<Prefix> present;
  present.reserve(network.subnets.size());
  for (const Subnet& subnet : network.subnets) present.push_back(subnet.prefix);
  for (const Prefix& subnet : edit.added_subnets) {
    if (!subnet.ip.is_v4() || std::ranges::contains(present, subnet)) continue;
    for (const Prefix& other : present) {
      if (!other.ip.is_v4() || !low_bits(other).overlaps(low_bits(subnet))) continue;
      return conflict(
          format("the addresses of the ingress network must differ in their last two bytes, and "
                 "those of {} and {} do not: choose another subnet, such as an adjacent one",
                 subnet.str(), other.str()));
    }
    present.push_back(subnet);
  }
  return ok_status();
}

Status check_updated_nodes(const Store& store, const Network& network, const NetworkUpdate& update,
                           const std::function<bool(const Node&)>& is_down) {
  const NetworkSpec spec = edited_spec(network.spec, update.edit);
  std::vector<NodeId> down;
  for (const Node* node : nodes_on_network(store, network.id)) {
    if (is_down(*node)) {
      down.push_back(node->id);
    } else if (update.from != update.to && is_encrypted(spec)) {
      SHOAL_TRY(check_can_encrypt(store.node_name(node->id), node->description, spec));
    }
  }
  if (down.empty() || update.force) return ok_status();
  return conflict(format("network \"{}\" was not changed: {}", network.spec.name,
                         silent_nodes_refusal(store, down)));
}

const char* updated_transport_name(OverlayTransport transport) {
  if (transport == OverlayTransport::kVxlan) return "unencrypted VXLAN";
  return transport == OverlayTransport::kEsp ? "ESP" : "the encrypted tunnel";
}

}  // namespace

Result<std::optional<UpdateNetwork>> begin_network_update(
    const Store& store, const NetworkUpdateRequest& request,
    const std::function<bool(const Node&)>& is_down) {
  using Stage = NetworkUpdate::Stage;
  const Network& network = *SHOAL_TRY(store.find_network(request.network));
  if (network.spec.swarm_scope) {
    return invalid_argument(
        format("network \"{}\" has the driver {}: only overlay networks can be updated",
               network.spec.name, network.spec.driver));
  }
  NetworkEdit edit = request.edit;
  SHOAL_TRY(resolve_updated_options(store, network.spec, request.options, edit));
  if (edit == NetworkEdit()) {
    return invalid_argument(
        "nothing to change: specify --opt, --subnet-add, --attachable, --label-add or --label-rm");
  }
  SHOAL_TRY(require_version(store, ClusterVersion::k0_7, "`network update`"));

  UpdateNetwork op{network.id, network.version, network.update};
  NetworkUpdate& update = op.update;
  if (update.is_running()) {
    if (update.edit != edit) {
      return conflict(format("another update of network \"{}\" is {}: try again when it has ended",
                             network.spec.name, update_stage_text(update)));
    }
    if (update.force || !request.force || update.stage != Stage::kCheck) {
      return std::optional<UpdateNetwork>();
    }
    update.force = true;
    return std::optional(std::move(op));
  }

  SHOAL_TRY(check_updated_labels(store, network.spec, edit));
  update = NetworkUpdate();
  update.from = overlay_transport(network.spec);
  update.to = overlay_transport(edited_spec(network.spec, edit));
  update.stage = Stage::kCheck;
  if (update.from == update.to) update.stage = Stage::kFinish;
  update.edit = std::move(edit);
  update.force = request.force;
  SHOAL_TRY(store.check({WallTime(), 0, op}));
  SHOAL_TRY(check_added_subnet_routes(store, network, update.edit));
  if (network.spec.ingress) SHOAL_TRY(check_added_ingress_subnets(network, update.edit));
  if (update.edit.needs_nodes()) SHOAL_TRY(check_updated_nodes(store, network, update, is_down));
  return std::optional(std::move(op));
}

Result<std::vector<std::string>> network_update_result(const Store& store, const Network& network,
                                                       bool force) {
  const NetworkUpdate& update = network.update;
  if (!update.refusal.empty()) {
    return conflict(
        format("network \"{}\" was not changed: {}", network.spec.name, update.refusal));
  }
  std::vector<std::string> warnings;
  if (update.unconfirmed.empty()) return warnings;
  std::string text = format(
      "the update of network \"{}\" is stored, but {} did not confirm it{}: a node catches up by "
      "itself, and may be cut off from the network until then; run the command again to verify it",
      network.spec.name, named_nodes(store, update.unconfirmed),
      update.problem.empty() ? std::string() : format(" ({})", update.problem));
  // --force excuses only the nodes that do not answer.
  if (!force || !update.problem.empty()) return conflict(std::move(text));
  warnings.push_back(std::move(text));
  return warnings;
}

std::string update_stage_text(const NetworkUpdate& update) {
  const std::string_view to = updated_transport_name(update.to);
  if (update.stage == NetworkUpdate::Stage::kCheck) return format("checking the paths by {}", to);
  if (update.stage == NetworkUpdate::Stage::kSwitch) return format("switching to {}", to);
  return update.refusal.empty() ? "finishing" : "being undone";
}

std::vector<std::string> explain_overlay(const Network& network,
                                         const std::vector<const Node*>& nodes) {
  std::vector<std::string> notes = explain_encryption(network.spec, nodes);
  if (network.update.is_running()) {
    notes.insert(notes.begin(), format("an update is {}", update_stage_text(network.update)));
  }
  return notes;
}

std::vector<const Node*> nodes_on_network(const Store& store, const NetworkId& network) {
  std::set<NodeId> ids;
  for (const Endpoint* endpoint : store.endpoints_of(network)) ids.insert(endpoint->node_id);
  std::vector<const Node*> nodes;
  for (const NodeId& id : ids) {
    if (const Node* node = store.node(id)) nodes.push_back(node);
  }
  return nodes;
}

std::string named_nodes(const Store& store, const std::vector<NodeId>& nodes) {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const NodeId& node : nodes) names.push_back(printable(store.node_name(node)));
  std::ranges::sort(names);
  return format("{} {}", names.size() == 1 ? "node" : "nodes", abbreviated_list(names));
}

std::string silent_nodes_refusal(const Store& store, const std::vector<NodeId>& nodes) {
  return format(
      "{} did not answer; start shoald there, or add --force to leave out the nodes that do not "
      "answer, which may be cut off from the network until they reconnect",
      named_nodes(store, nodes));
}

}  // namespace shoal::manager::control

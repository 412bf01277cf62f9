#include "worker/session/offer.h"

#include <map>
#include <set>

#include "model/wire/service_messages.h"

namespace shoal::worker {
namespace {

manager::PartPtr encode_offered(const Assignments& lists) {
  dispatch::ManagerMessage message;
  *message.mutable_assignments() = manager::wire::assignments_to_wire(lists);
  return manager::wire::to_part(message);
}

void add_identity_parts(const std::vector<IdentityPtr>& identities, manager::PartList& out) {
  std::map<NetworkId, std::map<EndpointId, IdentityPtr>> networks;
  for (const IdentityPtr& each : identities) networks[each->network][each->id] = each;
  for (const auto& [network, sorted] : networks) {
    Assignments part;
    part.reset_identities.push_back(network);
    for (const auto& [id, identity] : sorted) {
      if (part.identities.size() == manager::kIdentitiesPerMessage) {
        out.push_back(encode_offered(std::exchange(part, {})));
      }
      part.identities.push_back(*identity);
    }
    out.push_back(encode_offered(part));
  }
}

}  // namespace

OfferedParts::OfferedParts(const Catalogue& catalogue)
    : catalogue_(catalogue), groups_(encode_offered, false) {
  load();
}

void OfferedParts::load() {
  groups_ = {encode_offered, false};
  for (const auto& [id, network] : catalogue_.networks()) groups_.set_network(id, network.get());
  for (const auto& [id, view] : catalogue_.services()) {
    groups_.set_view(id, view.get());
    for (const ServiceView::Backend& backend : view->backends) renew_backend(id, backend.task);
  }
}

// A lease can bring its network before the assignments do.
void OfferedParts::load_if_outdated() {
  if (groups_.network_count() != catalogue_.networks().size()) load();
}

void OfferedParts::renew_backend(const ServiceId& service, const TaskId& task) {
  const ServiceView::Backend* const known = catalogue_.backend(service, task);
  if (known == nullptr) return groups_.set_backend(service, task, nullptr);
  const ServiceView::Backend listed = catalogue_.withdrawn().listed(*known);
  groups_.set_backend(service, task, &listed);
}

void OfferedParts::follow(const Assignments& update, const ServiceDelta& delta) {
  if (update.lists_all_shared()) return load();
  for (const NetworkId& id : update.removed_networks) groups_.set_network(id, nullptr);
  for (const manager::Network& each : update.networks) groups_.set_network(each.id, &each);
  for (const ServiceId& id : delta.services) groups_.set_view(id, catalogue_.service(id));
  for (const BackendChange& each : delta.backends) renew_backend(each.service, each.either().task);
}

Assignments OfferedParts::with_removals(Assignments complete) {
  using Key = manager::PartGroups::Key;
  load_if_outdated();
  std::set<Key> listed;
  for (const manager::Network& network : complete.networks) listed.insert({network.id});
  for (const BackendEdit& edit : complete.backend_edits) listed.insert({edit.service, edit.task});
  for (ServiceView& view : complete.services) {
    listed.insert({view.id});
    // A view replaces the service's backends, and only the edits may change those.
    const ServiceView* const known = catalogue_.service(view.id);
    if (known == nullptr) continue;
    for (const auto& each : known->backends)
      view.backends.insert(catalogue_.withdrawn().listed(each));
  }
  const std::set<size_t> kept(complete.kept_groups.begin(), complete.kept_groups.end());
  for (size_t index = 0; index < groups_.groups().size(); ++index) {
    if (kept.contains(index)) continue;
    for (const auto& [key, member] : groups_.groups()[index].members) {
      if (listed.contains(key)) continue;
      if (const auto* network = std::get_if<NetworkId>(&key.owner)) {
        complete.removed_networks.push_back(*network);
      } else if (key.task.empty()) {
        complete.removed_services.push_back(std::get<ServiceId>(key.owner));
      } else {
        complete.backend_edits.push_back({std::get<ServiceId>(key.owner), key.task});
      }
    }
  }
  return complete;
}

manager::PartList OfferedParts::offer(const std::vector<IdentityPtr>& identities) {
  load_if_outdated();
  std::vector<const manager::Node*> nodes;
  for (const auto& [id, node] : catalogue_.nodes()) nodes.push_back(&node);
  manager::PartList out = manager::node_parts(nodes, encode_offered);
  for (size_t index = 0; index < manager::PartGroups::kWithoutAddresses; ++index) {
    const manager::PartGroups::Group& group = groups_.groups()[index];
    if (group.members.empty()) continue;
    out.push_back(std::make_shared<const manager::AssignmentPart>(
        manager::AssignmentPart{group.digest, {}, index}));
  }
  add_identity_parts(identities, out);
  Assignments own;
  for (const auto& [id, file] : catalogue_.files()) own.files.push_back(*file);
  for (const auto& [id, endpoint] : catalogue_.endpoints()) own.endpoints.push_back(endpoint);
  for (const auto& [id, task] : catalogue_.tasks()) own.tasks.push_back(task);
  manager::add_own_parts(std::move(own), encode_offered, out);
  if (out.size() > manager::kMaxOfferedParts) out.resize(manager::kMaxOfferedParts);
  return out;
}

std::string digests_of(const manager::PartList& offer) {
  std::string out;
  for (const manager::PartPtr& part : offer) out.append(part->digest.begin(), part->digest.end());
  return out;
}

Result<std::vector<size_t>> add_confirmed_parts(const manager::PartList& offer,
                                                dispatch::ManagerMessage& message) {
  std::vector<size_t> groups;
  if (!message.assignments().uses_offer()) return groups;
  const auto& positions = message.assignments().outdated_parts();
  const std::set<size_t> outdated(positions.begin(), positions.end());
  for (size_t i = 0; i < offer.size(); ++i) {
    if (outdated.contains(i)) continue;
    if (const std::optional<size_t>& group = offer[i]->group) {
      groups.push_back(*group);
    } else if (!message.MergeFromString(offer[i]->bytes)) {
      return invalid_argument("the confirmed part " + std::to_string(i) + " is malformed");
    }
  }
  return groups;
}

}  // namespace shoal::worker

#include "worker/session/catalogue.h"

#include "base/types/error_reason.h"

namespace shoal::worker {
namespace {

void put(std::map<TaskId, AssignedTask>& table, const AssignedTask& task) {
  table.insert_or_assign(task.task.id, task);
}
void put(std::map<manager::TaskFileId, FilePtr>& table, const manager::TaskFile& file) {
  table.insert_or_assign(file.id, std::make_shared<const manager::TaskFile>(file));
}
template <typename Id, typename T>
void put(std::map<Id, T>& table, const T& object) {
  table.insert_or_assign(object.id, object);
}

template <typename Id, typename Held, typename T>
void merge(std::map<Id, Held>& table, const std::vector<T>& changed,
           const std::vector<Id>& removed) {
  for (const Id& id : removed) table.erase(id);
  for (const T& object : changed) put(table, object);
}

template <typename Id, typename T>
std::vector<T> values(const std::map<Id, T>& table) {
  std::vector<T> out;
  out.reserve(table.size());
  for (const auto& [id, object] : table) out.push_back(object);
  return out;
}

// The catalogue creates every view as a mutable object.
ServiceView& editable(const ServicePtr& view) { return const_cast<ServiceView&>(*view); }

template <typename Key, typename Set>
void set_member(std::map<Key, Set>& index, const Key& key, const typename Set::value_type& member,
                bool present) {
  Set& members = index[key];
  if (present) {
    members.insert(member);
  } else {
    members.erase(member);
  }
  if (members.empty()) index.erase(key);
}

template <typename Key, typename Set>
const Set& members_of(const std::map<Key, Set>& index, const Key& key) {
  static const Set kNone;
  const auto found = index.find(key);
  return found == index.end() ? kNone : found->second;
}

}  // namespace

ServiceDelta Catalogue::apply(const Assignments& assignments) {
  ServiceDelta delta;
  if (assignments.complete) {
    endpoints_.clear();
    nodes_.clear();
    tasks_.clear();
    files_.clear();
  }
  if (assignments.lists_all_shared()) {
    networks_.clear();
    encrypted_networks_.clear();
    clear_overlays_.clear();
    ingress_networks_.clear();
    networks_by_name_.clear();
    std::set<ServiceId> unlisted;
    for (const auto& [id, view] : services_) unlisted.insert(unlisted.end(), id);
    for (const ServiceView& view : assignments.services) unlisted.erase(view.id);
    for (const ServiceId& id : unlisted) remove_service(id, delta);
  }
  for (const NetworkId& id : assignments.removed_networks) {
    index_network(id, false);
    networks_.erase(id);
  }
  for (const manager::Network& network : assignments.networks) {
    // A lease may have overtaken the session. Only a new session can bring a restored state.
    const auto held = networks_.find(network.id);
    if (!assignments.complete && held != networks_.end() &&
        held->second->version > network.version) {
      continue;
    }
    index_network(network.id, false);
    networks_.insert_or_assign(network.id, std::make_shared<const manager::Network>(network));
    index_network(network.id, true);
  }
  merge(endpoints_, assignments.endpoints, assignments.removed_endpoints);
  merge(nodes_, assignments.nodes, assignments.removed_nodes);
  merge(tasks_, assignments.tasks, assignments.removed_tasks);
  for (const ServiceId& id : assignments.removed_services) remove_service(id, delta);
  for (const ServiceView& view : assignments.services) put_service(view, delta);
  for (const BackendEdit& edit : assignments.backend_edits) {
    const auto known = services_.find(edit.service);
    if (known == services_.end()) continue;
    set_backend(editable(known->second), edit.task, edit.backend ? &*edit.backend : nullptr, delta);
  }
  merge(files_, assignments.files, assignments.removed_files);
  if (assignments.services_round != 0) services_round_ = assignments.services_round;
  return delta;
}

void Catalogue::index_network(const NetworkId& id, bool present) {
  const auto stored = networks_.find(id);
  if (stored == networks_.end()) return;
  const manager::NetworkSpec& spec = stored->second->spec;
  set_member(networks_by_name_, spec.name, id, present);
  const manager::NetworkUpdate& update = stored->second->update;
  // An update that turns encryption on or off needs both transports.
  const bool both = update.is_running() && (update.from == manager::OverlayTransport::kVxlan) !=
                                               (update.to == manager::OverlayTransport::kVxlan);
  encrypted_networks_.erase(id);
  if (present && (both || manager::is_encrypted(spec))) encrypted_networks_.insert(id);
  clear_overlays_.erase(id);
  const bool overlay = present && spec.driver == "overlay" && !stored->second->is_removed();
  if (overlay && (both || !manager::is_encrypted(spec))) clear_overlays_.insert(id);
  ingress_networks_.erase(id);
  if (present && spec.ingress) ingress_networks_.insert(id);
}

NetworkPtr Catalogue::ingress_network() const {
  return ingress_networks_.empty() ? nullptr : networks_.at(*ingress_networks_.begin());
}

bool Catalogue::has_ended(const ServiceView::Backend& backend) const {
  const auto withdrawal = withdrawn_.all().find({backend.node, backend.task});
  return backend.node != self_ && withdrawal != withdrawn_.all().end() &&
         withdrawal->second.confirmed && withdrawal->second.has_ended();
}

void Catalogue::add_former_backend(const TaskId& task) {
  std::erase(former_backends_, task);
  if (former_backends_.size() == kMaxFormerBackends)
    former_backends_.erase(former_backends_.begin());
  former_backends_.push_back(task);
}

void Catalogue::index_backend(const ServiceId& service, const ServiceView::Backend& backend,
                              bool present) {
  set_member(backends_by_node_, backend.node, {service, backend.task}, present);
  present ? ++backend_count_ : --backend_count_;
  for (const auto& [network, addresses] : backend.addresses) {
    std::map<NodeId, size_t>& nodes = backend_nodes_[network];
    size_t& count = nodes[backend.node];
    if ((present ? ++count : --count) == 0) nodes.erase(backend.node);
    if (nodes.empty()) backend_nodes_.erase(network);
  }
}

void Catalogue::set_withdrawal(const WithdrawalKey& key,
                               const std::optional<Withdrawal>& withdrawal, ServiceDelta& delta) {
  withdrawn_.set(key, withdrawal);
  for (const auto& [service, task] : backends_on(key.first)) {
    if (task != key.second) continue;
    const ServiceView::Backend listed = withdrawn_.listed(*backend(service, task));
    return set_backend(editable(services_.at(service)), listed.task, &listed, delta);
  }
}

void Catalogue::put_service(const ServiceView& view, ServiceDelta& delta) {
  ServicePtr& known = services_[view.id];
  if (known) set_backends(editable(known), view.backends, delta);
  if (known && *known == view) return;
  const auto replacement = std::make_shared<ServiceView>(view);
  if (known) {
    replacement->backends = known->backends;  // Some may be withdrawn.
    if (*known == *replacement) return;
    index_service(*known, false);
  } else {
    replacement->backends.clear();
    set_backends(*replacement, view.backends, delta);
  }
  delta.services.insert(view.id);
  known = replacement;
  index_service(*known, true);
}

void Catalogue::remove_service(const ServiceId& id, ServiceDelta& delta) {
  const auto known = services_.find(id);
  if (known == services_.end()) return;
  delta.services.insert(id);
  set_backends(editable(known->second), {}, delta);
  index_service(*known->second, false);
  services_.erase(known);
}

void Catalogue::index_service(const ServiceView& view, bool present) {
  for (const ServiceView::Network& network : view.networks) {
    set_member(services_by_network_, network.id, view.id, present);
  }
  floating_services_.erase(view.id);
  if (present && !view.floating.empty()) floating_services_.insert(view.id);
}

void Catalogue::set_backend(ServiceView& view, const TaskId& task,
                            const ServiceView::Backend* backend, ServiceDelta& delta) {
  const auto known = view.backends.find(task);
  const bool was = known != view.backends.end();
  const auto masked = backend != nullptr ? withdrawn_.mask(*backend) : std::nullopt;
  if (masked) backend = &*masked;
  if (was && backend == nullptr) {
    if (known->node == self_ && !withdrawn_.listed(*known).addresses.empty()) {
      add_former_backend(task);
    }
    withdrawn_.unlist(*known);
  }
  if (was ? backend != nullptr && *backend == *known : backend == nullptr) return;
  BackendChange& change = delta.backends.emplace_back();
  change.service = view.id;
  if (was) {
    change.before = std::move(view.backends.extract(known).value());
    index_backend(view.id, *change.before, false);
  }
  if (backend == nullptr) return;
  change.after = *view.backends.insert(*backend).first;
  index_backend(view.id, *backend, true);
}

void Catalogue::set_backends(ServiceView& view, const ServiceView::Backends& backends,
                             ServiceDelta& delta) {
  for (auto at = view.backends.begin(); at != view.backends.end();) {
    const TaskId task = (at++)->task;
    if (!backends.contains(task)) set_backend(view, task, nullptr, delta);
  }
  for (const ServiceView::Backend& each : backends) set_backend(view, each.task, &each, delta);
}

const ServiceView* Catalogue::service(const ServiceId& id) const {
  const auto found = services_.find(id);
  return found == services_.end() ? nullptr : found->second.get();
}

const ServiceView::Backend* Catalogue::backend(const ServiceId& id, const TaskId& task) const {
  const ServiceView* const view = service(id);
  if (view == nullptr) return nullptr;
  const auto found = view->backends.find(task);
  return found == view->backends.end() ? nullptr : &*found;
}

const Catalogue::BackendKeys& Catalogue::backends_on(const NodeId& node) const {
  return members_of(backends_by_node_, node);
}

const std::map<NodeId, size_t>& Catalogue::backend_nodes_on(const NetworkId& network) const {
  return members_of(backend_nodes_, network);
}

const std::set<ServiceId>& Catalogue::services_on(const NetworkId& network) const {
  return members_of(services_by_network_, network);
}

Result<manager::Network> Catalogue::find_network(std::string_view reference) const {
  if (reference.empty()) return invalid_argument("a network name or ID is required");
  const auto exact = networks_.find(NetworkId(reference));
  if (exact != networks_.end()) return *exact->second;
  const std::string name(reference);
  const std::set<NetworkId>& named = members_of(networks_by_name_, name);
  if (!named.empty()) return *networks_.at(*named.begin());
  const manager::Network* by_prefix = nullptr;
  size_t prefixes = 0;
  for (auto each = networks_.lower_bound(NetworkId(reference));
       each != networks_.end() && each->first.view().starts_with(reference); ++each) {
    by_prefix = each->second.get();
    ++prefixes;
  }
  const std::string quoted = "\"" + std::string(reference.substr(0, 64)) + "\"";
  if (prefixes > 1) {
    return invalid_argument("network " + quoted + " is ambiguous: " + std::to_string(prefixes) +
                            " IDs match this prefix; use a longer prefix or the name")
        .because(ErrorReason::kAmbiguousPrefix);
  }
  if (by_prefix == nullptr) {
    return not_found("network " + quoted + " not found: see `shoal network ls`")
        .because(ErrorReason::kNetworkNotOnHost);
  }
  return *by_prefix;
}

Catalogue::Content Catalogue::content() const {
  Content out{values(networks_), {}, values(nodes_), {}, former_backends_};
  for (const auto& [id, view] : services_) {
    const auto copy = std::make_shared<ServiceView>(*view);
    for (const ServiceView::Backend& each : view->backends) {
      if (!each.withdrawn) continue;
      copy->backends.erase(each);
      if (!has_ended(each)) copy->backends.insert(withdrawn_.listed(each));
    }
    out.services.push_back(copy);
  }
  for (const auto& [id, endpoint] : endpoints_) {
    if (!endpoint.task_id.empty()) out.endpoints.push_back(endpoint);
  }
  return out;
}

}  // namespace shoal::worker

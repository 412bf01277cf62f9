// How objects become indexes. Everything here is told what was decided; nothing is refused but
// loaded objects that contradict one another.
#include <algorithm>

#include "base/types/check.h"
#include "manager/store/store.h"
#include "model/bound_port.h"
#include "model/container/compose_names.h"
#include "model/rules/rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

// From an index that has no empty entries.
template <typename Index, typename Key, typename T>
void take_out(Index& index, const Key& key, const T& object) {
  const auto it = index.find(key);
  it->second.erase(&object);
  if (it->second.empty()) index.erase(it);
}

template <typename Set, typename T>
void add_near_end(Set& set, const T& object) {
  set.insert(set.end(), &object);
}

// No name has a space, which sorts before all characters of names.
std::string name_key_of(const Endpoint& endpoint) {
  if (!has_per_host_name(endpoint.spec)) return endpoint.spec.name;
  return endpoint.spec.name + " " + endpoint.node_id.str();
}

}  // namespace

Error Store::does_not_fit(const std::string& what) {
  return data_loss("the stored state is damaged: " + what);
}

void Store::commit(const Change& change) {
  std::visit([&](const auto& object) { change.removed ? erase(object) : put(object); },
             change.object);
}

Store::NetworkState& Store::state_of(const NetworkId& id) {
  const auto it = network_index_.find(id);
  SHOAL_CHECK(it != network_index_.end(), "what belongs to a network comes after it");
  return *it->second;
}

void Store::put(const Cluster& cluster) {
  // May be many; one change either appends to them or takes some away.
  if (cluster.removed_nodes.size() < removed_nodes_.size()) removed_nodes_.clear();
  for (size_t i = removed_nodes_.size(); i < cluster.removed_nodes.size(); ++i) {
    removed_nodes_.insert(cluster.removed_nodes[i].id);
  }
  const auto spec_of = [](const Cluster& of) {
    return std::tie(of.settings, of.heartbeat_period, of.node_certificate_validity, of.unlock_key,
                    of.worker_secret, of.manager_secret, of.certificate_grace);
  };
  if (!cluster_ || spec_of(*cluster_) != spec_of(cluster)) cluster_spec_version_ = cluster.version;
  cluster_ = cluster;
  vni_drawn_at_ = cluster.version;
}

void Store::erase(const Cluster& /*cluster*/) { SHOAL_CHECK(false, "a cluster is never removed"); }

void Store::put(const Network& network) {
  const auto [it, added] = networks_.try_emplace(network.id, network);
  if (!added) {
    unindex(it->second.network);
    it->second.network = network;
    it->second.addresses.add_subnets(network);
  }
  if (network.update.is_running()) updating_.insert(network.id);
  if (network.is_removed()) retired_.insert(network.id);
  network_index_.emplace(network.id, &it->second);
  network_names_.emplace(network.spec.name, network.id);
  for (const Subnet& subnet : network.subnets) subnets_.add(subnet.prefix, network.spec.name);
  if (network.spec.swarm_scope) return;
  vnis_.take(network.vni, network.spec.name);
  if (network.spec.ingress) ingress_ = network.id;
  const auto requested = requested_vni(network.spec);
  const bool drawn = requested && !*requested;
  if (drawn && network.version > vni_drawn_at_ && cluster_) {
    cluster_->next_vni = VniPool::after(network.vni);
    vni_drawn_at_ = network.version;
  }
}

void Store::unindex(const Network& network) {
  network_names_.erase(network.spec.name);
  updating_.erase(network.id);
  for (const Subnet& subnet : network.subnets) subnets_.remove(subnet.prefix);
  if (!network.spec.swarm_scope) vnis_.release(network.vni);
  if (network.spec.ingress) ingress_ = NetworkId();
}

void Store::erase(const Network& network) {
  unindex(network);
  retired_.erase(network.id);
  network_index_.erase(network.id);
  networks_.erase(network.id);
}

void Store::put(const Endpoint& endpoint) {
  const auto [it, added] = endpoints_.emplace(endpoint.id, endpoint);
  SHOAL_CHECK(added, "an endpoint is made once");
  NetworkState& state = state_of(endpoint.network_id);
  for (const Prefix& address : endpoint.addresses) state.addresses.take(address.ip, &it->second);
  state.macs.insert(endpoint.mac);
  index_name(state, it->second);
  index_owners(it->second);
}

bool Store::index_name(NetworkState& state, const Endpoint& endpoint) {
  const auto named =
      state.endpoints.emplace_hint(state.endpoints.end(), name_key_of(endpoint), &endpoint);
  if (named->second != &endpoint) return false;
  if (std::string lower = folded(endpoint.spec.name); lower != named->first) {
    state.by_folded_name.emplace(std::move(lower), &endpoint);
  }
  add_near_end(endpoint_names_, endpoint);
  return true;
}

void Store::index_owners(const Endpoint& endpoint) {
  if (endpoint.is_vip()) {
    add_near_end(vips_by_service_[endpoint.service_id], endpoint);
  } else {
    add_near_end(endpoints_by_node_[endpoint.node_id], endpoint);
  }
  if (!endpoint.task_id.empty()) add_near_end(endpoints_by_task_[endpoint.task_id], endpoint);
}

void Store::erase(const Endpoint& endpoint) {
  NetworkState& state = state_of(endpoint.network_id);
  for (const Prefix& address : endpoint.addresses) state.addresses.release(address.ip);
  state.endpoints.erase(name_key_of(endpoint));
  const auto [first, last] = state.by_folded_name.equal_range(folded(endpoint.spec.name));
  const auto own =
      std::find_if(first, last, [&](const auto& item) { return item.second->id == endpoint.id; });
  if (own != last) state.by_folded_name.erase(own);
  state.macs.erase(endpoint.mac);
  endpoint_names_.erase(&endpoint);
  if (endpoint.is_vip()) {
    take_out(vips_by_service_, endpoint.service_id, endpoint);
  } else {
    take_out(endpoints_by_node_, endpoint.node_id, endpoint);
  }
  if (!endpoint.task_id.empty()) take_out(endpoints_by_task_, endpoint.task_id, endpoint);
  endpoints_.erase(endpoint.id);
}

void Store::put(const Service& service) {
  const auto before = services_.find(service.id);
  if (before != services_.end()) erase(Service(before->second));
  services_.emplace(service.id, service);
  service_names_.emplace(service.spec.name, service.id);
  for (const NetworkUse& use : service.spec.task.networks) {
    state_of(use.network).services.insert(service.id);
  }
  for (const ServicePort& port :
       with_port_labels(service.ports, parse_service_labels(service.spec))) {
    if (port.published == 0) continue;  // each host draws its own
    Publishers& publishers = published_[{port.protocol, port.published}];
    if (port.mode == PublishMode::kHost) {
      publishers.host.insert(service.id);
    } else {
      publishers.ingress[service.id] = single_address(port.address);
    }
  }
}

void Store::erase(const Service& service) {
  for (const ServicePort& port : service.ports) {
    const auto found = published_.find({port.protocol, port.published});
    if (found == published_.end()) continue;
    found->second.host.erase(service.id);
    found->second.ingress.erase(service.id);
    if (found->second.empty()) published_.erase(found);
  }
  for (const NetworkUse& use : service.spec.task.networks) {
    state_of(use.network).services.erase(service.id);
  }
  service_names_.erase(service.spec.name);
  services_.erase(service.id);
}

void Store::put(const Task& task) {
  const auto before = tasks_.find(task.id);
  if (before != tasks_.end()) {
    Task& known = before->second;
    // Mostly it only goes on, and no index is of that.
    if (known.node_id == task.node_id && known.service_id == task.service_id) {
      known = task;
      return;
    }
    erase(Task(known));
  }
  index_owners(tasks_.emplace(task.id, task).first->second);
}

void Store::index_owners(const Task& task) {
  add_near_end(tasks_by_service_[task.service_id], task);
  if (!task.node_id.empty()) add_near_end(tasks_by_node_[task.node_id], task);
}

void Store::erase(const Task& task) {
  take_out(tasks_by_service_, task.service_id, task);
  if (!task.node_id.empty()) take_out(tasks_by_node_, task.node_id, task);
  tasks_.erase(task.id);
}

void Store::put(const Node& node) {
  const auto before = nodes_.find(node.id);
  const bool same_spec = before != nodes_.end() && before->second.spec == node.spec;
  const uint64_t since = same_spec ? spec_version(node) : node.version;
  if (before != nodes_.end()) erase(Node(before->second));
  node_spec_versions_[node.id] = since;
  nodes_.emplace(node.id, node);
  hostnames_.emplace(node.description.hostname, node.id);
  if (node.raft_id != 0) raft_ids_.emplace(node.raft_id, node.id);
  if (node.spec.role == Role::kManager) ++managers_;
  if (!node.recovery.empty()) recovering_.insert(node.id);
}

uint64_t Store::spec_version(const Node& node) const {
  const auto found = node_spec_versions_.find(node.id);
  return found == node_spec_versions_.end() ? node.version : found->second;
}

void Store::erase(const Node& node) {
  node_spec_versions_.erase(node.id);
  hostnames_.erase({node.description.hostname, node.id});
  if (node.raft_id != 0) raft_ids_.erase(node.raft_id);
  if (node.spec.role == Role::kManager) --managers_;
  recovering_.erase(node.id);
  nodes_.erase(node.id);
}

void Store::put(const Quarantined& quarantined) {
  state_of(quarantined.network_id).addresses.quarantine(quarantined.address, quarantined.until);
  resting_.emplace(quarantined.until, quarantined.network_id, quarantined.address);
}

void Store::erase(const Quarantined& quarantined) {
  state_of(quarantined.network_id).addresses.expire(quarantined.address);
  resting_.erase({quarantined.until, quarantined.network_id, quarantined.address});
}

void Store::put(const AddressCursor& cursor) {
  state_of(cursor.network_id).addresses.set_cursor(cursor.subnet, cursor.next);
}

// A cursor goes with its network, whose removal follows.
void Store::erase(const AddressCursor& /*cursor*/) {}

Status Store::check_loaded(const Object& object) const {
  struct Checker {
    const Store& store;

    Status operator()(const Cluster&) const {
      return store.cluster_ ? Status(does_not_fit("there are two clusters")) : ok_status();
    }
    Status operator()(const Node& node) const {
      const bool fits = !store.nodes_.contains(node.id) &&
                        (node.raft_id == 0 || !store.raft_ids_.contains(node.raft_id));
      return fits ? ok_status()
                  : Status(does_not_fit("node " + node.id.str() + " is stored twice"));
    }
    Status operator()(const NodeCopies& report) const {
      if (!store.node_copies_.contains(report.node)) return ok_status();
      return does_not_fit("the copies of node " + report.node.str() + " are stored twice");
    }
    Status operator()(const Network& network) const {
      bool fits = !store.networks_.contains(network.id) &&
                  !store.network_names_.contains(network.spec.name) &&
                  (network.spec.swarm_scope || store.vnis_.check(network.vni).ok()) &&
                  !(network.spec.ingress && !store.ingress_.empty());
      for (size_t i = 0; i < network.subnets.size(); ++i) {
        const Prefix& prefix = network.subnets[i].prefix;
        fits = fits && prefix == prefix.network() && store.subnets_.overlapping(prefix) == nullptr;
        for (size_t j = 0; j < i; ++j) fits = fits && !network.subnets[j].prefix.overlaps(prefix);
      }
      return fits ? ok_status()
                  : Status(does_not_fit("network " + network.id.str() +
                                        " is inconsistent or conflicts with another network"));
    }
    // Endpoints and tasks are checked while they are indexed (load.cc).
    Status operator()(const Endpoint&) const { return ok_status(); }
    Status operator()(const Task&) const { return ok_status(); }
    Status operator()(const Quarantined& quarantined) const {
      const std::string name = "quarantined address " + quarantined.address.str();
      const auto it = store.networks_.find(quarantined.network_id);
      if (it == store.networks_.end()) return does_not_fit(name + " has no network");
      const AddressSpace& addresses = it->second.addresses;
      const bool fits = addresses.can_be_given(quarantined.address) &&
                        addresses.holder(quarantined.address) == nullptr &&
                        !addresses.quarantined_until(quarantined.address);
      return fits ? ok_status() : Status(does_not_fit(name + " conflicts with an endpoint"));
    }
    Status operator()(const AddressCursor& cursor) const {
      const auto it = store.networks_.find(cursor.network_id);
      const bool fits =
          it != store.networks_.end() &&
          std::any_of(it->second.network.subnets.begin(), it->second.network.subnets.end(),
                      [&](const Subnet& subnet) { return subnet.prefix == cursor.subnet; });
      return fits ? ok_status()
                  : Status(does_not_fit("the allocation cursor of " + cursor.subnet.str() +
                                        " has no subnet"));
    }
    Status operator()(const HandledRequest& handled) const {
      const bool fits = !store.handled_by_id_.contains(handled.id) &&
                        !store.handled_.contains(handled.index) &&
                        store.handled_.size() < kHandledRequests;
      return fits ? ok_status()
                  : Status(
                        does_not_fit("request " + handled.id + " conflicts with another request"));
    }
    Status operator()(const Service& service) const {
      const auto& networks = service.spec.task.networks;
      const bool fits = !store.services_.contains(service.id) &&
                        !store.service_names_.contains(service.spec.name) &&
                        std::all_of(networks.begin(), networks.end(), [&](const NetworkUse& use) {
                          return store.networks_.contains(use.network);
                        });
      return fits ? ok_status()
                  : Status(does_not_fit("service " + service.id.str() +
                                        " conflicts with another service"));
    }
    Status operator()(const SlotRecord& record) const {
      if (!store.slot_records_.contains({record.service, record.slot})) return ok_status();
      return does_not_fit("a slot of service " + printable(record.service) + " is stored twice");
    }
    Status operator()(const ProjectHistory& history) const {
      if (!store.histories_.contains(history.project)) return ok_status();
      return does_not_fit("project " + printable(history.project) + " is stored twice");
    }
    Status operator()(const DataMove& move) const {
      if (!store.moves_.contains(move.id)) return ok_status();
      return does_not_fit("move " + move.id + " is stored twice");
    }
    Status operator()(const TaskFile& file) const {
      const bool fits = file.superseded
                            ? !store.superseded_files_.contains({file.id, file.data_version})
                            : !store.files_.contains(file.id) &&
                                  !store.file_names_.contains({file.kind, file.name});
      return fits ? ok_status()
                  : Status(does_not_fit("file " + file.id.str() + " is stored twice"));
    }
  };
  return std::visit(Checker{*this}, object);
}

}  // namespace shoal::manager

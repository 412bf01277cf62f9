#include <algorithm>
#include <ranges>

#include "base/types/error_reason.h"
#include "base/types/strings.h"
#include "manager/store/store.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr size_t kShortIdLength = 12;  // as Docker prints ids

// Every entry of an ordered map whose id begins with `prefix`, at most `limit`.
template <typename Map>
std::vector<typename Map::const_iterator> with_prefix(const Map& map, std::string_view prefix,
                                                      size_t limit) {
  std::vector<typename Map::const_iterator> result;
  if (prefix.empty() || prefix.size() > kIdLength) return result;
  auto it = map.lower_bound(typename Map::key_type(prefix));
  for (; it != map.end() && it->first.view().starts_with(prefix) && result.size() < limit; ++it) {
    result.push_back(it);
  }
  return result;
}

// "network prefix 3k is ambiguous: 3ka..., 3kb... and more".
template <typename Iterators>
Error ambiguous_prefix(const std::string& noun, std::string_view text, const Iterators& hits) {
  const std::string names = join(hits | std::views::take(kNamedInRefusal), ", ",
                                 [](const auto& hit) { return hit->first.str(); });
  return conflict(noun + " prefix " + printable(text) + " is ambiguous: " + names +
                  (hits.size() > kNamedInRefusal ? " and more" : ""))
      .because(ErrorReason::kAmbiguousPrefix);
}

// What an index says of `key`, by id.
template <typename T, typename Index, typename Key>
std::vector<const T*> listed(const Index& index, const Key& key) {
  const auto it = index.find(key);
  if (it == index.end()) return {};
  std::vector<const T*> result;
  result.reserve(it->second.size());
  for (const T* object : it->second) result.push_back(object);
  return result;
}

}  // namespace

const Store::NetworkState* Store::find_state(const NetworkId& id) const {
  const auto it = network_index_.find(id);
  return it == network_index_.end() ? nullptr : it->second;
}

const Network* Store::network(const NetworkId& id) const {
  const NetworkState* state = find_state(id);
  return state == nullptr ? nullptr : &state->network;
}

Result<const Network*> Store::find_network(std::string_view text) const {
  const auto named = network_names_.find(std::string(text));
  if (named != network_names_.end() && !retired_.contains(named->second)) {
    return network(named->second);
  }
  auto hits = with_prefix(networks_, text, kNamedInRefusal + 1 + retired_.size());
  std::erase_if(hits, [this](const auto& hit) { return retired_.contains(hit->first); });
  if (hits.empty()) return not_found("no such network: " + printable(text));
  if (hits.size() > 1) return ambiguous_prefix("network", text, hits);
  return &hits.front()->second.network;
}

std::vector<const Network*> Store::networks() const {
  std::vector<const Network*> result;
  for (const auto& [name, id] : network_names_) result.push_back(network(id));
  return result;
}

std::vector<SubnetUsage> Store::usage(const NetworkId& id, WallTime now) const {
  const auto it = networks_.find(id);
  return it == networks_.end() ? std::vector<SubnetUsage>() : it->second.addresses.usage(now);
}

std::optional<WallTime> Store::next_quarantine_end(const NetworkId& id, WallTime now) const {
  std::optional<WallTime> first;
  const NetworkState* state = find_state(id);
  if (state == nullptr) return first;
  for (const auto& [ip, until] : state->addresses.quarantined()) {
    if (until > now) first = std::min(until, first.value_or(until));
  }
  return first;
}

const Endpoint* Store::endpoint(const EndpointId& id) const {
  const auto it = endpoints_.find(id);
  return it == endpoints_.end() ? nullptr : &it->second;
}

Result<const Endpoint*> Store::find_endpoint(const NetworkId& network_id,
                                             std::string_view text) const {
  const auto fits = [&](const Endpoint& endpoint) {
    return network_id.empty() || endpoint.network_id == network_id;
  };
  const std::string name(text);
  std::vector<const Endpoint*> named;
  if (!network_id.empty()) {
    const auto state = networks_.find(network_id);
    if (state == networks_.end()) return not_found("no such network: " + network_id.str());
    const auto it = state->second.endpoints.find(name);
    if (it != state->second.endpoints.end() && it->second->spec.name == name) return it->second;
  }
  for (auto it = endpoint_names_.lower_bound(text);
       it != endpoint_names_.end() && (*it)->spec.name == name && named.size() <= kNamedInRefusal;
       ++it) {
    // A service's name means its virtual IP on a network of its own.
    if (fits(**it) && (!(*it)->is_vip() || (*it)->network_id != ingress_)) named.push_back(*it);
  }
  if (named.size() == 1) return named.front();
  const auto on_first_network = [&](const Endpoint* each) {
    return each->network_id == named.front()->network_id;
  };
  if (named.size() > 1 && std::ranges::all_of(named, on_first_network)) {
    const auto place = [this](const Endpoint* each) {
      return each->id.str() + " on " + place_of(*each);
    };
    return conflict("endpoint " + printable(text) + " is ambiguous: use an ID, such as " +
                    join(named | std::views::take(kNamedInRefusal), " or ", place));
  }
  if (named.size() > 1) {
    std::string names;
    for (size_t i = 0; i < named.size() && i < kNamedInRefusal; ++i) {
      names += (names.empty() ? "" : ", ") + network(named[i]->network_id)->spec.name;
    }
    return conflict("endpoint " + printable(text) +
                    " is ambiguous, because it exists on networks " + names +
                    (named.size() > kNamedInRefusal ? " and more" : "") + ": specify the network");
  }
  if (const Endpoint* exact = endpoint(EndpointId(name)); exact != nullptr && fits(*exact)) {
    return exact;
  }
  // Ids are random, so a prefix long enough to be of use has few hits, whatever their networks.
  const auto hits = with_prefix(endpoints_, text, kNamedInRefusal + 1);
  if (hits.size() > 1) return ambiguous_prefix("endpoint", text, hits);
  if (hits.empty() || !fits(hits.front()->second)) {
    return not_found("no such endpoint: " + printable(text));
  }
  return &hits.front()->second;
}

std::vector<const Endpoint*> Store::endpoints() const {
  std::vector<const Endpoint*> result;
  for (const auto& [id, endpoint] : endpoints_) result.push_back(&endpoint);
  return result;
}

std::vector<const Endpoint*> Store::endpoints_of(const NetworkId& id) const {
  std::vector<const Endpoint*> result;
  const auto it = networks_.find(id);
  if (it == networks_.end()) return result;
  for (const auto& [name, endpoint] : it->second.endpoints) result.push_back(endpoint);
  return result;
}

std::vector<const Endpoint*> Store::endpoints_of_node(const NodeId& id) const {
  return listed<Endpoint>(endpoints_by_node_, id);
}

const Service* Store::service(const ServiceId& id) const {
  const auto it = services_.find(id);
  return it == services_.end() ? nullptr : &it->second;
}

Result<const Service*> Store::find_service(std::string_view text) const {
  const auto named = service_names_.find(std::string(text));
  if (named != service_names_.end()) return service(named->second);
  if (const Service* exact = service(ServiceId(text))) return exact;
  const auto hits = with_prefix(services_, text, kNamedInRefusal + 1);
  if (hits.empty())
    return not_found("no such service: " + printable(text)).because(ErrorReason::kNoSuchService);
  if (hits.size() > 1) return ambiguous_prefix("service", text, hits);
  return &hits.front()->second;
}

std::vector<const Service*> Store::services() const {
  std::vector<const Service*> result;
  for (const auto& [name, id] : service_names_) result.push_back(service(id));
  return result;
}

std::vector<const Endpoint*> Store::vips_of(const ServiceId& id) const {
  return listed<Endpoint>(vips_by_service_, id);
}

const Task* Store::task(const TaskId& id) const {
  const auto it = tasks_.find(id);
  return it == tasks_.end() ? nullptr : &it->second;
}

Result<const Task*> Store::find_task(std::string_view text) const {
  if (const Task* exact = task(TaskId(text))) return exact;
  const auto hits = with_prefix(tasks_, text, kNamedInRefusal + 1);
  if (hits.empty()) return not_found("no such task: " + printable(text));
  if (hits.size() > 1) return ambiguous_prefix("task", text, hits);
  return &hits.front()->second;
}

std::vector<const Task*> Store::tasks_of(const ServiceId& id) const {
  return listed<Task>(tasks_by_service_, id);
}

std::vector<const Task*> Store::tasks_of_node(const NodeId& id) const {
  return listed<Task>(tasks_by_node_, id);
}

std::vector<const Endpoint*> Store::endpoints_of_task(const TaskId& id) const {
  return listed<Endpoint>(endpoints_by_task_, id);
}

const Node* Store::node(const NodeId& id) const {
  const auto it = nodes_.find(id);
  return it == nodes_.end() ? nullptr : &it->second;
}

Result<const Node*> Store::find_node(std::string_view text, DownNamesakes counted) const {
  const std::string name(text);
  if (const Node* exact = node(NodeId(name))) return exact;
  std::vector<const Node*> named;
  for (auto it = hostnames_.lower_bound({name, NodeId()});
       !name.empty() && it != hostnames_.end() && it->first == name; ++it) {
    named.push_back(node(it->second));
  }
  const auto is_down = [](const Node* each) { return each->status.state == NodeState::kDown; };
  if (counted != DownNamesakes::kAll && !std::ranges::all_of(named, is_down)) {
    std::erase_if(named, [&](const Node* each) {
      return is_down(each) &&
             (counted == DownNamesakes::kNone || each->spec.role != Role::kManager);
    });
  }
  if (named.size() == 1) return named.front();
  if (named.size() > 1) {
    std::string ids;
    for (size_t i = 0; i < named.size() && i < kNamedInRefusal; ++i) {
      ids += (ids.empty() ? "" : ", ") + named[i]->id.str() + (is_down(named[i]) ? " (down)" : "");
    }
    return conflict("node " + printable(text) + " is ambiguous: " + ids +
                    (named.size() > kNamedInRefusal ? " and more" : "") +
                    " have this hostname; use the node ID");
  }
  const auto hits = with_prefix(nodes_, text, kNamedInRefusal + 1);
  if (hits.empty()) return not_found("no such node: " + printable(text));
  if (hits.size() > 1) return ambiguous_prefix("node", text, hits);
  return &hits.front()->second;
}

std::vector<const Node*> Store::nodes() const {
  std::vector<const Node*> result;
  for (const auto& [id, node] : nodes_) result.push_back(&node);
  return result;
}

std::string Store::node_name(const NodeId& id) const {
  const Node* found = node(id);
  if (found != nullptr && !found->description.hostname.empty()) {
    return printable(found->description.hostname);
  }
  return id.str().substr(0, kShortIdLength);
}

}  // namespace shoal::manager

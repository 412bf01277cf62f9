// Fills a store from stored objects.
//
// Endpoints and tasks arrive in random order and may be millions. Inserted in that order, each
// would miss the cache at every level of every index. So they are sorted once for each index and
// appended to it. The jobs that do so write disjoint members, and may run concurrently.
#include <algorithm>

#include "base/types/check.h"
#include "manager/store/store.h"
#include "manager/store/text_order.h"

namespace shoal::manager {
namespace {

constexpr size_t kNoConflict = SIZE_MAX;
// A pass in sorted order prefetches the object that it will need this many steps later.
constexpr size_t kPrefetchDistance = 8;
constexpr size_t kCacheLineBytes = 64;
// The tree links, ids and name of an object lie within this distance of its address.
constexpr size_t kPrefetchBytes = 3 * kCacheLineBytes;

// Returns the map's node for `object`, so that the object is never moved again.
template <typename T>
auto map_node_of(T object) {
  std::map<decltype(object.id), T> one;
  const auto id = object.id;
  return one.extract(one.emplace(id, std::move(object)).first);
}

// Calls `add` with each number of `order`. Returns the lowest one for which `add` returned false.
template <typename AddressOf, typename Add>
size_t add_in_order(const std::vector<size_t>& order, AddressOf address_of, Add add) {
  size_t first_conflict = kNoConflict;
  for (size_t i = 0; i < order.size(); ++i) {
    if (i + kPrefetchDistance < order.size()) {
      const auto* ahead = reinterpret_cast<const char*>(address_of(order[i + kPrefetchDistance]));
      for (size_t at = 0; at < kPrefetchBytes; at += kCacheLineBytes) {
        __builtin_prefetch(ahead + at);
      }
    }
    if (!add(order[i])) first_conflict = std::min(first_conflict, order[i]);
  }
  return first_conflict;
}

// Moves `nodes` into `map` in the order of their ids, and calls `index` with each object. The node
// of a duplicate stays in `nodes`. Returns the number of the first duplicate.
template <typename Map, typename Index>
size_t adopt_nodes(std::vector<typename Map::node_type>& nodes, Map& map, Index index) {
  const auto order = text_order(nodes.size(), [&](size_t i) { return nodes[i].key().view(); });
  return add_in_order(
      order, [&](size_t i) { return &nodes[i].key(); },
      [&](size_t i) {
        const size_t before = map.size();
        const auto it = map.insert(map.end(), std::move(nodes[i]));
        if (map.size() == before) return false;
        index(it->second);
        return true;
      });
}

// What refers to other objects is loaded in a later stage than they are.
int load_stage(const Object& object) {
  if (std::holds_alternative<Cluster>(object)) return 0;
  if (std::holds_alternative<Node>(object)) return 1;
  return std::holds_alternative<Network>(object) ? 2 : 3;
}

}  // namespace

// Each add_*() fills its indexes, and returns the number of the first endpoint that conflicts with
// an earlier one. So the error depends on the order of load() alone, and not on that of the jobs.
class Store::EndpointLoader {
 public:
  explicit EndpointLoader(Store& store) : store_(store) {
    std::unordered_map<NetworkState*, size_t> counts;
    endpoints_.reserve(store.loading_endpoints_.size());
    for (const auto& node : store.loading_endpoints_) {
      const Endpoint& endpoint = node.mapped();
      const auto network = store.network_index_.find(endpoint.network_id);
      const bool has_network = network != store.network_index_.end();
      endpoints_.push_back({&endpoint, has_network ? network->second : nullptr});
      if (!has_network || endpoint.addresses.size() > 2) break;
      ++usable_;
      ++counts[network->second];
      if (!endpoint.task_id.empty()) ++of_tasks_;
    }
    // NOLINTNEXTLINE(bugprone-nondeterministic-pointer-iteration-order): it only reserves memory.
    for (const auto& [state, count] : counts) state->macs.reserve(count);
  }

  size_t add_ids() {
    store_.endpoints_by_task_.reserve(of_tasks_);
    return adopt_nodes(store_.loading_endpoints_, store_.endpoints_,
                       [this](const Endpoint& endpoint) { store_.index_owners(endpoint); });
  }

  size_t add_names() {
    const auto order = text_order(
        usable_, [this](size_t i) { return std::string_view(endpoints_[i].endpoint->spec.name); });
    return add_in_order(
        order, [this](size_t i) { return endpoints_[i].endpoint; },
        [this](size_t i) {
          return store_.index_name(*endpoints_[i].network, *endpoints_[i].endpoint);
        });
  }

  size_t add_macs() {
    for (size_t i = 0; i < usable_; ++i) {
      if (!endpoints_[i].network->macs.insert(endpoints_[i].endpoint->mac).second) return i;
    }
    return kNoConflict;
  }

  // In ascending order, an address extends the last interval of its subnet's allocator.
  size_t add_addresses() {
    struct Lease {
      Ip ip;
      size_t number = 0;
      Loaded holder;
    };
    std::vector<Lease> leases;
    leases.reserve(usable_);
    std::unordered_map<NetworkState*, size_t> counts;
    for (size_t i = 0; i < usable_; ++i) {
      const std::vector<Prefix>& addresses = endpoints_[i].endpoint->addresses;
      for (const Prefix& address : addresses) leases.push_back({address.ip, i, endpoints_[i]});
      counts[endpoints_[i].network] += addresses.size();
    }
    // NOLINTNEXTLINE(bugprone-nondeterministic-pointer-iteration-order): it only reserves memory.
    for (const auto& [state, count] : counts) state->addresses.reserve(count);
    const auto order = text_order(leases.size(), [&](size_t i) {
      const auto bytes = leases[i].ip.bytes();
      return std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    });
    const size_t conflict = add_in_order(
        order, [&](size_t i) { return &leases[i]; },
        [&](size_t i) {
          const Lease& lease = leases[i];
          AddressSpace& space = lease.holder.network->addresses;
          const bool is_free = space.can_be_given(lease.ip) && space.holder(lease.ip) == nullptr &&
                               !space.quarantined_until(lease.ip);
          if (is_free) space.take(lease.ip, lease.holder.endpoint);
          return is_free;
        });
    return conflict == kNoConflict ? kNoConflict : leases[conflict].number;
  }

  Status result(size_t first_conflict) const {
    const size_t first = std::min(first_conflict, usable_);
    if (first == endpoints_.size()) return ok_status();
    const auto [endpoint, network] = endpoints_[first];
    return does_not_fit(
        "endpoint " + endpoint->id.str() +
        (network == nullptr ? " has no network" : " conflicts with another endpoint"));
  }

 private:
  struct Loaded {
    const Endpoint* endpoint = nullptr;
    NetworkState* network = nullptr;
  };

  Store& store_;
  // In the order of load(). The list ends with the first endpoint that is invalid in itself.
  std::vector<Loaded> endpoints_;
  size_t usable_ = 0;  // the number of endpoints before that one
  size_t of_tasks_ = 0;
};

void Store::load(Object object) {
  if (auto* endpoint = std::get_if<Endpoint>(&object)) {
    loading_endpoints_.push_back(map_node_of(std::move(*endpoint)));
  } else if (auto* task = std::get_if<Task>(&object)) {
    loading_tasks_.push_back(map_node_of(std::move(*task)));
  } else {
    loading_.push_back(std::move(object));
  }
}

Status Store::finish_load(uint64_t applied_index, const RunJobs& run_jobs) {
  SHOAL_CHECK(!cluster_ && nodes_.empty() && networks_.empty(), "only an empty store is filled");
  for (int stage = 0; stage <= 3; ++stage) {
    for (Object& object : loading_) {
      if (load_stage(object) != stage) continue;
      SHOAL_TRY(check_loaded(object));
      commit({std::move(object), false});
    }
  }
  loading_ = decltype(loading_)();

  EndpointLoader endpoints(*this);
  size_t name = 0, address = 0, id = 0, mac = 0, task = 0;  // the first conflict of each kind
  // The longest jobs come first, so that concurrent ones end at about the same time.
  const std::vector<std::function<void()>> jobs{
      [&] { name = endpoints.add_names(); }, [&] { address = endpoints.add_addresses(); },
      [&] { id = endpoints.add_ids(); },
      [&] {
        task = adopt_nodes(loading_tasks_, tasks_, [this](const Task& one) { index_owners(one); });
      },
      [&] { mac = endpoints.add_macs(); }};
  if (run_jobs) {
    run_jobs(jobs);
  } else {
    for (const auto& job : jobs) job();
  }
  if (task != kNoConflict) {
    return does_not_fit("task " + loading_tasks_[task].key().str() + " is stored twice");
  }
  SHOAL_TRY(endpoints.result(std::min({name, address, id, mac})));
  loading_endpoints_ = decltype(loading_endpoints_)();
  loading_tasks_ = decltype(loading_tasks_)();
  applied_index_ = applied_index;
  return ok_status();
}

}  // namespace shoal::manager

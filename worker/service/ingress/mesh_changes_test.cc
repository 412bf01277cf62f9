// The way from a changed task to the elements of the routing mesh's table: it is incremental, and
// gives the same result as the complete computation.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "tests/fakes/counted_work.h"
#include "worker/service/ingress/mesh_endpoints.h"
#include "worker/service/ingress/mesh_services.h"
#include "worker/service/ingress/port_backends.h"

namespace shoal::worker {
namespace mesh_changes_test {

const NetworkId kNetwork("ingress");
NodeId node(uint32_t number) { return NodeId("node" + std::to_string(number)); }
ServiceId service(uint32_t number) { return ServiceId("service" + std::to_string(number)); }
Ip v4(uint32_t number) { return Ip::v4(0x0a000001 + number); }
Ip v6(uint32_t number) { return Ip::parse("fd00::1")->plus(number); }

template <typename T>
std::vector<T> items(const SharedList<T>& list) {
  return {list.begin(), list.end()};
}

ServiceView published(uint32_t number) {
  ServiceView view{.id = service(number), .name = service(number).str()};
  view.ports = {{80, 8080, manager::Protocol::kTcp, manager::PublishMode::kIngress, {}}};
  return view;
}

ServiceView::Backend backend(uint32_t number, uint32_t on, uint32_t weight = 1) {
  return {TaskId(std::to_string(number)), node(on), {{kNetwork, {v4(number), v6(number)}}}, weight};
}

// One node's mesh, without the kernel.
struct Mesh {
  Mesh() { services.set_network(kNetwork); }
  void apply(const Assignments& update) { services.follow(catalogue, catalogue.apply(update)); }

  Catalogue catalogue;
  MeshServices services{node(0)};
};

class RandomServices {
 public:
  explicit RandomServices(unsigned seed) : random_(seed) { mesh_.services.set_reach(reach_); }

  void change() {
    const uint32_t which = below(3);
    const uint32_t kind = below(12);
    const NodeId other = node(below(4));
    if (kind == 0) {
      if (!missing_.insert(other).second) missing_.erase(other);
      mesh_.services.set_missing(missing_);
    } else if (kind == 1) {
      reach_.set({other, PathTransport::kVxlan}, static_cast<Reachability>(below(4)));
      mesh_.services.set_reach(reach_);
    } else {
      mesh_.apply(update_of(which, kind));
    }
  }

  void check() {
    const PublishedServices& services = mesh_.services.update(mesh_.catalogue);
    std::map<ServiceId, std::vector<Ip>> in_use;
    for (const auto& [id, view] : mesh_.catalogue.services()) {
      if (view->ports.empty()) continue;
      BackendAddresses whole = select_backends(*view, kNetwork, missing_, reach_, in_use_[id]);
      std::ranges::sort(whole.weighted);
      const PublishedServices::Ptr got = services.find(id.view());
      ASSERT_NE(got, nullptr);
      ASSERT_EQ(items(got->backends), whole.weighted);
      // A backend stays missing while its path recovers, but not once it is in use or has left.
      const std::vector<Ip> all = select_backends(*view, kNetwork, {}).usable;
      for (const Ip& ip : got->missing) {
        ASSERT_TRUE(std::ranges::count(all, ip) == 1 && !got->backends.contains_sorted(ip));
      }
      for (const Ip& ip : whole.missing) {
        EXPECT_TRUE(std::ranges::count(in_use_[id], ip) == 0 || got->missing.contains_sorted(ip));
      }
      in_use[id] = whole.usable;
    }
    EXPECT_EQ(services.size(), in_use.size());
    EXPECT_EQ(mesh_.services.any_published(), !in_use.empty());
    in_use_ = std::move(in_use);
  }

 private:
  uint32_t below(uint32_t limit) { return static_cast<uint32_t>(random_() % limit); }

  Assignments update_of(uint32_t which, uint32_t kind) {
    Assignments update;
    const ServiceView* const known = mesh_.catalogue.service(service(which));
    const uint32_t number = 100 * which + below(8);
    if (known == nullptr || kind == 2) {
      update.services = {published(which)};
      if (known != nullptr) update.services[0].backends = known->backends;
      update.services[0].client_affinity = below(2) == 0;
      if (below(4) == 0) update.services[0].ports.clear();
    } else if (kind == 3) {
      update.removed_services = {known->id};
    } else {
      const ServiceView::Backend task = backend(number, number % 4, 1 + below(3));
      update.backend_edits = {{known->id, task.task}};
      if (kind > 6) update.backend_edits[0].backend = task;
    }
    return update;
  }

  std::mt19937 random_;
  Mesh mesh_;
  std::set<NodeId> missing_;
  PeerReach reach_{node(0), {{kNetwork, PathTransport::kVxlan}}};
  std::map<ServiceId, std::vector<Ip>> in_use_;
};

TEST(MeshServices, FollowTheCompleteSelection) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    RandomServices services(seed);
    for (int step = 0; step < 300; ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      services.change();
      ASSERT_NO_FATAL_FAILURE(services.check());
    }
  }
}

TEST(MeshServices, LeaveOutTheIpv6AddressesOfANodeWithoutIpv6) {
  Mesh mesh;
  Assignments update;
  update.services = {published(0)};
  update.services[0].backends = {backend(1, 1), backend(2, 2)};
  mesh.apply(update);
  const auto backends = [&] {
    return items(mesh.services.update(mesh.catalogue).find("service0")->backends);
  };
  EXPECT_EQ(backends(), (std::vector{v4(1), v4(2), v6(1), v6(2)}));
  mesh.services.set_ipv4_only(node(1), true);
  EXPECT_EQ(backends(), (std::vector{v4(1), v4(2), v6(2)}));
  mesh.services.set_ipv4_only(node(1), false);
  EXPECT_EQ(backends().size(), 4U);
}

TEST(MeshEndpoints, FollowTheCompleteLists) {
  std::mt19937 random(1);
  const auto below = [&](uint32_t limit) { return static_cast<uint32_t>(random() % limit); };
  SharedList<RemoteEndpoint> remotes;
  MeshEndpoints endpoints(kNetwork);
  std::map<NodeId, bool> reported;
  for (int step = 0; step < 1000; ++step) {
    // The ranges are small, so that endpoints claim the same addresses.
    RemoteEndpoint remote{below(8) == 0 ? NetworkId("other") : kNetwork,
                          {v4(below(12))},
                          Mac::from_random(below(2) << 8),
                          {},
                          node(below(3)),
                          below(10) == 0};
    if (below(2) == 0) remote.ips.push_back(v6(0));
    remotes.contains_sorted(remote) ? remotes.erase_sorted(remote) : remotes.insert_sorted(remote);
    if (below(2) == 0) continue;
    for (const auto& [id, only] : endpoints.set_remote(remotes)) reported[id] = only;
    std::map<Ip, Mac> neighbours;
    std::multiset<vxlan::IngressGate> gates;
    std::map<NodeId, bool> ipv4_only;
    for (const auto& [id, only] : reported) ipv4_only[id] = false;
    for (const RemoteEndpoint& each : remotes) {
      if (each.network != kNetwork) continue;
      if (each.gate) gates.insert({each.ips[0], each.mac});
      if (each.gate && each.ips.size() == 1) ipv4_only[each.node] = true;
      for (const Ip& ip : each.gate ? std::vector<Ip>() : each.ips) {
        Mac& lowest = neighbours.try_emplace(ip, each.mac).first->second;
        lowest = std::min(lowest, each.mac);
      }
    }
    ASSERT_TRUE(endpoints.neighbours() ==
                Neighbours(std::vector<std::pair<Ip, Mac>>(neighbours.begin(), neighbours.end())));
    ASSERT_TRUE(std::ranges::equal(endpoints.gates(), gates)) << step;
    ASSERT_TRUE(reported == ipv4_only) << step;
  }
}

// A port's elements in a table that, like the kernel, refuses a key that is there or is not.
class PortTable {
 public:
  // Returns the number of changed elements.
  size_t update(const SharedList<Ip>& backends) {
    std::vector<vxlan::ElementChange> changes;
    port_.update(spec, backends, list_changes(backends_, backends), changes);
    backends_ = backends;
    std::ranges::stable_sort(changes, {}, &vxlan::ElementChange::add);
    for (const auto& [add, element] : changes) {
      EXPECT_TRUE(add ? elements_.emplace(element.key, element).second
                      : elements_.erase(element.key) == 1);
    }
    return changes.size();
  }
  // Returns the backends, after checking that the table is what a complete rendering gives.
  std::vector<Ip> slots() const {
    vxlan::IngressLead lead{spec.protocol, spec.port, spec.target, {}, spec.by_client};
    std::set<vxlan::MapElement> held;
    for (const auto& [key, element] : elements_) held.insert(element);
    std::set<vxlan::MapElement> rendered;
    for (const vxlan::MapElement& element : port_.elements()) {
      if (const auto lot = vxlan::parse_lot(element)) lead.lots.push_back(lot->backend);
    }
    for (const vxlan::MapElement& element : vxlan::elements_of(lead)) rendered.insert(element);
    EXPECT_TRUE(held == rendered);
    return lead.lots;
  }

  PortBackends::Spec spec{.protocol = 6, .port = 8080, .target = 80, .open = true};

 private:
  PortBackends port_;
  SharedList<Ip> backends_;
  std::map<Bytes, vxlan::MapElement> elements_;
};

TEST(PortBackends, ChangesAddUpToTheCompleteTable) {
  constexpr size_t kLimitOfAWideService = 4;
  std::mt19937 random(1);
  PortTable table;
  SharedList<Ip> backends;
  for (int step = 0; step < 600; ++step) {
    for (size_t left = random() % 4; left > 0; --left) {
      const Ip ip = random() % 4 == 0 ? v6(0) : v4(random() % 6);
      random() % 5 < 2 ? backends.insert_sorted(ip) : backends.erase_sorted(ip);
    }
    if (step % 10 == 0) {
      table.spec.target = static_cast<uint16_t>(80 + random() % 2);
      table.spec.open = random() % 6 != 0;
      table.spec.by_client = random() % 5 == 0;
      table.spec.siblings = random() % 3 == 0 ? 131'072 / kLimitOfAWideService : 1;
    }
    table.update(backends);
    std::vector<Ip> wanted = table.spec.open ? items(backends) : std::vector<Ip>();
    std::erase(wanted, v6(0));
    std::vector<Ip> slots = table.slots();
    if (table.spec.by_client) {
      ASSERT_EQ(slots, vxlan::spread_clients(wanted)) << step;
      continue;
    }
    std::ranges::sort(slots);
    const size_t limit = table.spec.siblings == 1 ? wanted.size() : kLimitOfAWideService;
    ASSERT_EQ(slots.size(), std::min(limit, wanted.size())) << step;
    ASSERT_TRUE(std::ranges::includes(wanted, slots)) << step;
  }
}

TEST(PortBackends, AGlobalServiceCostsAboutOneElementChangePerNode) {
  constexpr uint32_t kNodes = 200;
  PortTable table;
  SharedList<Ip> backends;
  size_t changes = 0;
  for (uint32_t i = 0; i < kNodes; ++i) {
    backends.insert_sorted(v4(i));
    changes += table.update(backends);
  }
  // The size is replaced for each of the first 64 backends, and then at each power of two.
  EXPECT_LE(changes, kNodes + 2 * (vxlan::kMostEvenLots + 2));
  backends.erase_sorted(v4(0));
  EXPECT_EQ(table.update(backends), 3U) << "the last backend takes the slot of the first";
}

// The cluster has `size` nodes and services, and one service has a task on each node.
uint64_t cost_of_ten_replacements(uint32_t size) {
  Mesh mesh;
  Assignments all;
  SharedList<RemoteEndpoint> remotes;
  const auto remote = [](uint32_t number, uint32_t on, bool gate) {
    return RemoteEndpoint{
        kNetwork, {v4(number), v6(number)}, Mac::from_random(number), {}, node(on), gate};
  };
  for (uint32_t i = 0; i < size; ++i) {
    all.services.push_back(published(i));
    all.services[0].backends.insert(backend(i, i));
    remotes.insert_sorted(remote(i, i, false));
    remotes.insert_sorted(remote(30'000 + i, i, true));
  }
  mesh.apply(all);
  MeshEndpoints endpoints(kNetwork);
  PortTable table;
  IngressState applied;
  const auto pass = [&] {
    endpoints.set_remote(remotes);
    const IngressState state{.neighbours = endpoints.neighbours(),
                             .services = mesh.services.update(mesh.catalogue),
                             .gates = endpoints.gates()};
    EXPECT_TRUE(state.gates == applied.gates || applied.gates.empty());
    EXPECT_FALSE(PublishedServices::between(applied.services, state.services).after.empty());
    const auto neighbours = list_changes(applied.neighbours, state.neighbours);
    EXPECT_FALSE(neighbours.added.empty() && neighbours.removed.empty());
    EXPECT_GT(table.update(state.services.find("service0")->backends), 0U);
    applied = state;
  };
  pass();
  return count_instructions([&] {
    for (uint32_t i = 0; i < 20; ++i) {
      const uint32_t on = i / 2 * (size / 10);
      const bool starts = i % 2 == 1;
      const ServiceView::Backend task = backend(starts ? size + on : on, on);
      Assignments update;
      update.backend_edits = {{service(0), task.task, starts ? std::optional(task) : std::nullopt}};
      mesh.apply(update);
      starts ? remotes.insert_sorted(remote(size + on, on, false))
             : remotes.erase_sorted(remote(on, on, false));
      pass();
    }
  });
}

TEST(MeshServices, ATaskCostsTheSameInATenTimesLargerCluster) {
  SHOAL_RUN_COUNTED();
  const uint64_t small = cost_of_ten_replacements(100);
  EXPECT_LE(cost_of_ten_replacements(1000), 2 * small);
}

}  // namespace mesh_changes_test
}  // namespace shoal::worker

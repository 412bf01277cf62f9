#include "worker/overlay/reconcile/overlay_models.h"

#include <gtest/gtest.h>

#include <random>
#include <ranges>

#include "worker/overlay/paths/ready_probes.h"
#include "worker/overlay/reconcile/replication.h"
#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker {
namespace models_test {

NetworkId network(unsigned number) { return NetworkId("network" + std::to_string(number)); }
NodeId node(unsigned number) { return NodeId("node" + std::to_string(number)); }
Ip vtep(unsigned number) { return Ip::v4({192, 0, 2, 1}).plus(number); }
Ip v4(unsigned number) { return Ip::v4({10, 0, 0, 1}).plus(number); }
Ip v6(unsigned number) { return Ip::parse("fd00::1")->plus(number); }
Mac mac(unsigned number) {
  return Mac({2, 0, 0, 0, static_cast<uint8_t>(number >> 8), static_cast<uint8_t>(number)});
}
EndpointId endpoint(unsigned number) {
  return EndpointId(std::to_string(100'000 + number) + "abcd");
}

WorkerState two_networks() {
  WorkerState state;
  state.self = node(0);
  state.data_path_address = vtep(0);
  for (const unsigned number : {0U, 1U}) {
    state.networks.push_back({.id = network(number), .vni = {4096 + number}});
    state.networks.back().subnets = {{v4(0), 16}, {v6(0), 64}};
  }
  return state;
}

template <typename T>
void remove_nth(SharedList<T>& list, size_t index) {
  list.erase(std::next(list.begin(), static_cast<std::ptrdiff_t>(index)));
}

// The values come from small ranges, so that many of them conflict.
class RandomChanges {
 public:
  explicit RandomChanges(unsigned seed) : random_(seed) {}

  void change() {
    const unsigned kind = below(13);
    if (kind == 12) return change_policy();
    if (kind < 3) return change_local();
    if (kind < 7) return change_remote();
    OverlayNetwork& overlay = state.networks[below(2)];
    if (kind == 7) {
      overlay.encrypted = below(2) == 0;
      overlay.esp = below(2) == 0;
      overlay.lan.spoof_check = below(4) != 0;
      overlay.driver = below(8) == 0 ? "bridge" : "overlay";
      overlay.vips = {v4(below(20))};
      overlay.standby = static_cast<PathTransport>(below(3));
      if (overlay.standby == transport_of(overlay)) overlay.standby.reset();
      overlay.checking = below(2) == 0;
    } else if (kind == 8) {
      state.tunnel_hosts.clear();
      for (unsigned i = 1; i < 4; ++i) {
        const auto key = static_cast<uint8_t>(2 * i + below(2));
        if (below(4) != 0) state.tunnel_hosts.push_back({vtep(i), {key}, node(i)});
      }
    } else if (kind == 9) {
      const Mac group({1, 0, 0x5e, 0, 0, static_cast<uint8_t>(below(3))});
      state.groups = {{overlay.id, node(below(4)), {below(2) == 0, {group}}}};
    } else if (kind == 10) {
      state.floating = {{.network = overlay.id, .address = v4(99), .endpoint = endpoint(below(6))}};
      FloatingAddress& holder = state.floating.back();
      holder.local = below(2) == 0;
      holder.endpoint_mac = mac(below(16));
      holder.mac = mac(below(20));
    } else {
      paths[vtep(below(4))] = below(2) == 0 ? 1400 : 1500;
      link_mtu = below(4) == 0 ? 1300 : 1500;
    }
  }

  WorkerState state = two_networks();
  std::map<Ip, uint32_t> paths;
  uint32_t link_mtu = 1500;

 private:
  unsigned below(size_t end) { return static_cast<unsigned>(random_() % end); }

  void change_local() {
    const EndpointId id = endpoint(below(6));
    state.local.erase_if([&](const LocalEndpoint& each) { return each.id == id; });
    if (below(3) == 0) return;
    state.local.push_back({.id = id,
                           .network = network(below(2)),
                           .addresses = {{v4(below(16)), 16}, {v6(below(16)), 64}},
                           .mac = mac(below(16)),
                           .gate = below(8) == 0,
                           .established = below(2) == 0});
  }

  void change_policy() {
    auto policy = std::make_shared<vxlan::EndpointPolicy>();
    policy->rules.resize(below(3));
    for (auto& rule : policy->rules) rule.peers = {{mac(below(3)), {v4(1)}}, {mac(below(3)), {}}};
    state.policies.by_endpoint[endpoint(below(6))] = below(4) == 0 ? nullptr : policy;
  }

  void change_remote() {
    if (state.remote.size() > below(16))
      return remove_nth(state.remote, below(state.remote.size()));
    const unsigned host = below(4);
    state.remote.push_back({network(below(2)),
                            {v4(below(16)), below(8) == 0 ? link_local_of(mac(1)) : v6(below(16))},
                            below(16) == 0 ? probe_mac(node(below(4))) : mac(below(16)),
                            vtep(below(8) == 0 ? below(4) : host),
                            node(host)});
  }

  std::mt19937 random_;
};

std::vector<std::string> messages(const ModelSnapshot& snapshot) {
  std::vector<std::string> out;
  out.reserve(snapshot.problems.size() + snapshot.endpoint_errors.size());
  for (const Error& problem : snapshot.problems) out.push_back(problem.message);
  for (const auto& [id, error] : snapshot.endpoint_errors) out.push_back(id.str() + error.message);
  return out;
}

template <typename T>
void follow(std::set<T>& copy, const typename TrackedSet<T>::Changes& changes) {
  for (const T& value : changes.removed) ASSERT_EQ(copy.erase(value), 1U);
  for (const T& value : changes.added) ASSERT_TRUE(copy.insert(value).second);
}

// What a kernel would hold that got only the changes.
struct Follower {
  std::set<vxlan::Fdb> fdb;
  std::set<vxlan::Neigh> neighs;
  std::map<EndpointId, vxlan::DesiredEndpoint> endpoints;
  TunnelNetwork tunnel;

  void check(OverlayModel& model) {
    const OverlayModel::Changes changes = model.take_changes();
    follow(fdb, changes.fdb);
    follow(neighs, changes.neighs);
    for (const EndpointId& id : changes.endpoints) {
      endpoints.erase(id);
      if (const auto* const wanted = model.endpoint(id)) endpoints.emplace(id, *wanted);
    }
    for (const auto& [host, key] : changes.tunnel_hosts) {
      tunnel.hosts.erase(host);
      if (key) tunnel.hosts.emplace(host, *key);
    }
    EXPECT_TRUE(tunnel.hosts == model.tunnel().hosts);
    changes.tunnel_peers.apply_to(tunnel);
    if (changes.tunnel) tunnel = model.tunnel();
    const vxlan::DesiredOverlay whole = model.whole();
    EXPECT_TRUE(std::ranges::equal(fdb, whole.space.fdb));
    EXPECT_TRUE(std::ranges::equal(neighs, whole.space.neighs));
    EXPECT_TRUE(tunnel == model.tunnel());
    EXPECT_EQ(endpoints.size(), whole.endpoints.size());
    for (const auto& wanted : whole.endpoints) EXPECT_TRUE(endpoints[wanted.id] == wanted);
  }
};

// The complete choice. Both networks have the same MTU option, so the lower ID is preferred.
void check_probes(const OverlayModels& models) {
  std::map<PathKey, NetworkId> expected;
  std::map<PathKey, NetworkId> checks;  // of updates, which come last
  std::set<TunnelKey> esp_hosts;
  for (const auto& [id, model] : models.all()) {
    if (!model.used()) continue;
    const OverlayNetwork& overlay = model.settings().network;
    const std::set<TunnelKey>& keys = model.tunnel().peers;
    if (accepts(overlay, PathTransport::kEsp)) esp_hosts.insert(keys.begin(), keys.end());
    if (model.has_mac(probe_mac(node(0)))) continue;
    for (const auto& [peer, address] : model.nodes()) {
      const bool has_key = std::ranges::any_of(
          models.state().tunnel_hosts,
          [&](const TunnelHost& host) { return host.node == peer && host.vtep == address; });
      if (model.has_mac(probe_mac(peer))) continue;
      for (const PathTransport transport : {transport_of(overlay), probed_transport(overlay)}) {
        if (!has_key && transport != PathTransport::kVxlan) continue;
        (transport == transport_of(overlay) ? expected : checks).try_emplace({peer, transport}, id);
      }
    }
  }
  expected.merge(checks);
  std::map<PathKey, NetworkId> chosen;
  for (const ProbeTarget& target : models.wanted().probes) chosen[target.path()] = target.network;
  EXPECT_TRUE(chosen == expected);
  EXPECT_TRUE(std::ranges::equal(models.wanted().esp.hosts, esp_hosts));
}

void check_ready(const ProbeTargets& wanted, const NetworkId& open, ReadyProbes& probes) {
  const ProbeTargets before = probes.ready();
  probes.set_wanted(wanted);
  const bool changed = probes.update({open}, [](ProbeTarget& target) { target.port = 1; });
  ProbeTargets expected;
  std::set<NetworkId> carriers;
  for (ProbeTarget target : wanted) {
    carriers.insert(target.network);
    target.port = 1;
    if (target.network == open) expected.push_back(std::move(target));
  }
  EXPECT_TRUE(probes.ready() == expected);
  EXPECT_EQ(changed, expected != before);
  EXPECT_TRUE(std::ranges::equal(std::views::keys(probes.carriers()), carriers));
}

TEST(OverlayModels, AnySequenceOfStatesEndsLikeTheLastStateAlone) {
  for (unsigned seed = 0; seed < 30; ++seed) {
    RandomChanges random(seed);
    OverlayModels models;
    std::map<NetworkId, Follower> followers;
    std::set<Ip> last_members;
    ReadyProbes ready;
    uint64_t version = models.members_version();
    for (int step = 0; step < 300 && !HasFailure(); ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + " step " + std::to_string(step));
      for (int i = 0; i <= step % 3; ++i) random.change();
      models.set_state(random.state);
      models.update(random.link_mtu, random.paths);
      const ModelSnapshot got = snapshot_of(models);
      const ModelSnapshot fresh = reconcile(random.state, random.link_mtu, random.paths);
      EXPECT_TRUE(got.overlays == fresh.overlays);
      EXPECT_TRUE(got.tunnels == fresh.tunnels);
      EXPECT_TRUE(got.guarded == fresh.guarded);
      EXPECT_TRUE(got.esp == fresh.esp);
      EXPECT_TRUE(got.probes == fresh.probes);
      check_probes(models);
      check_ready(got.probes, network(step / 20 % 2), ready);
      EXPECT_EQ(messages(got), messages(fresh));
      std::set<Ip> members;
      for (const RemoteEndpoint& remote : random.state.remote) members.insert(remote.vtep);
      EXPECT_TRUE(models.vteps() == members);
      for (const TunnelHost& host : random.state.tunnel_hosts) members.insert(host.vtep);
      EXPECT_TRUE(std::ranges::equal(std::views::keys(models.members().all()), members));
      const bool same_version =
          std::exchange(version, models.members_version()) == models.members_version();
      EXPECT_EQ(same_version, std::exchange(last_members, members) == members);
      std::erase_if(followers,
                    [&](const auto& each) { return !models.all().contains(each.first); });
      for (auto& [id, model] : models.all()) followers[id].check(model);
    }
  }
}

TEST(OverlayModels, OneEndpointAmongThousandsChangesOnlyItsOwnEntries) {
  WorkerState state = two_networks();
  const auto local = [](unsigned i) {
    return LocalEndpoint{
        .id = endpoint(i), .network = network(0), .addresses = {{v4(i), 16}}, .mac = mac(i)};
  };
  const auto remote = [](unsigned i) {
    return RemoteEndpoint{network(0), {v4(i)}, mac(i), vtep(1 + i % 3), node(1 + i % 3)};
  };
  for (unsigned i = 0; i < 1000; ++i) state.local.push_back(local(i));
  for (unsigned i = 1000; i < 6000; ++i) state.remote.push_back(remote(i));
  OverlayModels models;
  const auto apply = [&] {
    const WorkerState before = models.state();
    models.set_state(state);
    models.update(1500, {});
    if (!before.local.empty()) {
      EXPECT_LE(state.local.unshared(before.local).size(), 64U);
      EXPECT_LE(state.remote.unshared(before.remote).size(), 64U);
    }
    return models.all().at(network(0)).take_changes();
  };
  apply();
  state.remote.insert(std::next(state.remote.begin(), 2500), remote(6000));
  remove_nth(state.local, 500);
  const OverlayModel::Changes changes = apply();
  EXPECT_EQ(changes.endpoints, std::set{endpoint(500)});
  EXPECT_TRUE(changes.fdb.added == (std::vector<vxlan::Fdb>{{"vxlan0", mac(6000), vtep(1)}}));
  EXPECT_EQ(changes.neighs.added.size(), 1U);
  EXPECT_TRUE(changes.fdb.removed.empty() && changes.neighs.removed.empty());
  EXPECT_EQ(changes.guarded.added.size() + changes.guarded.removed.size(), 2U);
}

TEST(OverlayModels, AnEndpointOfAKnownNodeChangesOnlyItsOwnTunnelHost) {
  WorkerState state = two_networks();
  state.networks[0].encrypted = true;
  state.tunnel_hosts = {{vtep(1), {1}, node(1)}};
  state.local = {{.id = endpoint(1), .network = network(0), .mac = mac(1)}};
  OverlayModels models;
  OverlayModel::Changes changes;
  for (const unsigned i : {2U, 3U}) {
    state.remote.push_back({network(0), {v4(i)}, mac(i), vtep(1), node(1)});
    models.set_state(state);
    models.update(1500, {});
    changes = models.all().at(network(0)).take_changes();
  }
  EXPECT_FALSE(changes.tunnel);
  EXPECT_TRUE(changes.tunnel_hosts == (TunnelHostChanges{{mac(3), TunnelKey{1}}}));
}

TEST(OverlayModels, AnExcludedEndpointReturnsOnlyWithAnotherNamespace) {
  WorkerState state = two_networks();
  state.local = {{.id = endpoint(1), .network = network(0), .mac = mac(1), .space = {"/a"}}};
  OverlayModels models;
  const auto used = [&] {
    models.set_state(state);
    models.update(1500, {});
    return models.find_used(network(0)) != nullptr;
  };
  EXPECT_TRUE(used());
  models.exclude(endpoint(1));
  state.local[0].established = true;
  EXPECT_FALSE(used());
  state.local[0].space = {"/b"};
  EXPECT_TRUE(used());
}

}  // namespace models_test
}  // namespace shoal::worker

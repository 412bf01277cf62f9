// An overlay that changes its transport, from the model through the planner to a model kernel.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "vxlan/plan/kernel_model.h"
#include "vxlan/plan/plan.h"
#include "worker/overlay/reconcile/guarded.h"
#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker::transition_test {

constexpr PathTransport kClear = PathTransport::kVxlan;
constexpr PathTransport kSealed = PathTransport::kTunnel;
constexpr PathTransport kIpsec = PathTransport::kEsp;
constexpr std::array kAll = {kClear, kSealed, kIpsec};

NetworkId red() { return NetworkId("n111111111111111111111111"); }
Mac remote_mac() { return Mac({2, 0, 0, 0, 0, 9}); }
Ip remote_ip() { return Ip::v4({10, 0, 1, 9}); }

struct Step {
  PathTransport sends = kClear;
  std::optional<PathTransport> standby{};
  bool checking = false;

  std::string name() const {
    return std::string(to_string(sends)) + (checking ? " checking " : " with ") +
           std::string(standby ? to_string(*standby) : "nothing");
  }
};

std::vector<Step> all_steps() {
  std::vector<Step> out;
  for (const PathTransport sends : kAll) {
    out.push_back({sends});
    for (const PathTransport other : kAll) {
      if (other == sends) continue;
      out.push_back({sends, other, true});
      out.push_back({sends, other, false});
    }
  }
  return out;
}

WorkerState state_at(const Step& step) {
  WorkerState state;
  state.self = NodeId("self");
  state.data_path_address = Ip::v4({192, 0, 2, 1});
  OverlayNetwork network{.id = red(), .name = "red", .vni = Vni{4096}};
  network.subnets = {{Ip::v4({10, 0, 1, 0}), 24}};
  network.encrypted = step.sends != kClear;
  network.esp = step.sends == kIpsec;
  network.standby = step.standby;
  network.checking = step.checking;
  network.update_version = step.standby ? 7 : 0;
  state.networks = {network};
  state.local.push_back({.id = EndpointId("e111111111111111111111111"),
                         .network = red(),
                         .addresses = {{Ip::v4({10, 0, 1, 1}), 24}},
                         .mac = Mac({2, 0, 0, 0, 0, 1})});
  const Ip vtep = Ip::v4({192, 0, 2, 2});
  state.remote.push_back({red(), {remote_ip()}, remote_mac(), vtep, NodeId("peer")});
  state.tunnel_hosts.push_back({vtep, {7}, NodeId("peer")});
  return state;
}

vxlan::DesiredOverlay overlay_at(const Step& step) {
  return reconcile(state_at(step), 1500).overlays.at(0);
}

PathTransport transport_by(const vxlan::Link& link) {
  if (!link.vxlan) return kSealed;
  return link.vxlan->port == vxlan::kEspPort ? kIpsec : kClear;
}

// Returns the transports by which the bridge sends a frame for the remote endpoint.
std::set<PathTransport> senders(const vxlan::NamespaceState& space) {
  const auto has_entry = [&](const std::string& link, bool own) {
    return std::ranges::any_of(space.fdb, [&](const vxlan::Fdb& fdb) {
      return fdb.mac == remote_mac() && fdb.vtep.has_value() == own &&
             (link.empty() || fdb.link == link);
    });
  };
  std::set<PathTransport> out;
  for (const vxlan::Link& link : space.links) {
    if (!link.port || !link.up) continue;
    const bool chosen =
        has_entry("", false) ? has_entry(link.name, false) : link.port->unicast_flood;
    if (chosen && (!link.vxlan || has_entry(link.name, true))) out.insert(transport_by(link));
  }
  return out;
}

bool answers_arp(const vxlan::NamespaceState& space) {
  return std::ranges::any_of(space.neighs, [&](const vxlan::Neigh& neigh) {
    if (neigh.ip != remote_ip()) return false;
    const vxlan::Link& link = *space.find(neigh.link);
    if (link.vxlan) return link.up && link.port && link.port->broadcast_flood;
    return senders(space).contains(kSealed);
  });
}

// The kernel refuses a second device with the same VNI and port.
std::set<PathTransport> receivers(const vxlan::NamespaceState& space) {
  std::set<PathTransport> out;
  for (const vxlan::Link& link : space.links) {
    if (link.bridge) continue;
    EXPECT_TRUE(out.insert(transport_by(link)).second) << link.name;
  }
  return out;
}

vxlan::KernelModel kernel_at(const Step& step) {
  vxlan::KernelModel kernel;
  kernel.apply(vxlan::plan_overlay(overlay_at(step), {}, vxlan::Prune::kYes));
  return kernel;
}

TEST(Transition, EveryStageLeadsToEveryOther) {
  for (const Step& from : all_steps()) {
    for (const Step& to : all_steps()) {
      for (const vxlan::Prune prune : {vxlan::Prune::kNo, vxlan::Prune::kYes}) {
        SCOPED_TRACE(from.name() + " to " + to.name());
        vxlan::KernelModel kernel = kernel_at(from);
        const vxlan::DesiredOverlay desired = overlay_at(to);
        for (const vxlan::Op& op : vxlan::plan_overlay(desired, kernel.overlay, prune)) {
          kernel.apply({op});
          receivers(kernel.overlay);
        }
        EXPECT_TRUE(vxlan::plan_overlay(desired, kernel.overlay, prune).empty());
        EXPECT_TRUE(senders(kernel.overlay) == std::set{to.sends});
        EXPECT_TRUE(receivers(kernel.overlay) ==
                    (std::set{to.sends, to.standby.value_or(to.sends)}));
        EXPECT_TRUE(answers_arp(kernel.overlay));
      }
    }
  }
}

void expect_no_loss(const Step& from, const Step& to) {
  SCOPED_TRACE(from.name() + " to " + to.name());
  vxlan::KernelModel kernel = kernel_at(from);
  for (const vxlan::Op& op :
       vxlan::plan_overlay(overlay_at(to), kernel.overlay, vxlan::Prune::kYes)) {
    kernel.apply({op});
    EXPECT_FALSE(senders(kernel.overlay).empty()) << vxlan::explain(op);
    EXPECT_TRUE(answers_arp(kernel.overlay)) << vxlan::explain(op);
    EXPECT_TRUE(receivers(kernel.overlay).contains(from.sends)) << vxlan::explain(op);
  }
}

TEST(Transition, NoOperationOfAnUpdateLosesAFrame) {
  for (const PathTransport from : kAll) {
    for (const PathTransport to : kAll) {
      if (from == to) continue;
      expect_no_loss({from}, {from, to, true});
      expect_no_loss({from, to, true}, {from});
      expect_no_loss({from, to, true}, {to, from, false});
      // Otherwise vxlan1 is recreated as vxlan0.
      if (from == kSealed || to == kSealed) expect_no_loss({to, from, false}, {to});
    }
  }
}

TEST(Transition, TheStandbyOnlyReceivesAndCarriesTheCheck) {
  for (const Step& step : all_steps()) {
    if (!step.standby) continue;
    SCOPED_TRACE(step.name());
    const ModelSnapshot result = reconcile(state_at(step), 1500);
    const vxlan::DesiredOverlay& overlay = result.overlays.at(0);
    const vxlan::Link& sender = overlay.space.links.at(1);
    const vxlan::PortConfig& standby = *overlay.space.find(overlay.standby)->port;
    EXPECT_TRUE(sender.port->isolated && standby.isolated);
    EXPECT_FALSE(standby.unicast_flood || standby.multicast_flood || standby.broadcast_flood);
    EXPECT_EQ(guard_rules({}, overlay).uplink, sender.name);
    std::set<PathTransport> probed;
    for (const ProbeTarget& target : result.probes) {
      probed.insert(target.transport);
      const Mac mac = probe_mac(target.peer);
      const vxlan::Fdb entry{target.transport == step.sends ? sender.name : overlay.standby, mac,
                             target.address};
      EXPECT_TRUE(target.transport == kSealed ? result.tunnels.at(red()).hosts.contains(mac)
                                              : std::ranges::contains(overlay.space.fdb, entry));
    }
    EXPECT_TRUE(probed == (std::set{step.sends, step.checking ? *step.standby : step.sends}));
    const bool esp = step.sends == kIpsec || step.standby == kIpsec;
    EXPECT_EQ(overlay.endpoints.at(0).mtu, esp ? 1416U : 1430U);
    EXPECT_EQ(result.esp.hosts.size(), esp ? 1U : 0U);
    if (step.sends != kSealed && step.standby != kSealed) continue;
    EXPECT_TRUE(result.tunnels.at(red()).hosts.contains(remote_mac()));
    EXPECT_EQ(result.tunnels.at(red()).peers.size(), 1U);
  }
}

TEST(Transition, ANodeWithoutAKeyStaysReachableAndFailsTheCheck) {
  WorkerState state = state_at({kClear, kSealed, true});
  state.tunnel_hosts.clear();
  const ModelSnapshot result = reconcile(state, 1500);
  EXPECT_EQ(std::ranges::count(result.overlays.at(0).space.fdb, remote_mac(), &vxlan::Fdb::mac), 1);
  ASSERT_EQ(result.probes.size(), 1U);
  EXPECT_TRUE(result.probes[0].transport == kClear);
}

TEST(Transition, ACheckNeverTakesIpv6Away) {
  WorkerState state = state_at({kClear, kSealed, true});
  state.networks[0].subnets.push_back(*Prefix::parse("fd00::/64"));
  std::vector<Error> problems;
  const OverlaySettings narrow = overlay_settings(state, state.networks[0], 1340, {}, problems);
  EXPECT_EQ(narrow.mtu, 1290U);
  EXPECT_FALSE(narrow.network.standby.has_value());
  EXPECT_NE(narrow.obstacle.find("leave 1270 bytes"), std::string::npos);
  EXPECT_EQ(overlay_settings(state, state.networks[0], 1350, {}, problems).obstacle, "");
}

TEST(Transition, AStandbyThatFailsIsLeftOutUntilTheNextVersion) {
  WorkerState state = state_at({kClear, kIpsec, true});
  OverlayModels models;
  models.set_state(state);
  models.drop_standby(state.networks[0], unavailable("no ESP"));
  models.update(1500);
  EXPECT_EQ(models.find_used(red())->settings().obstacle, "no ESP");
  EXPECT_TRUE(models.find_used(red())->whole() == overlay_at({kClear}));
  EXPECT_TRUE(models.wanted().esp.networks.empty());
  ++state.networks[0].update_version;
  models.set_state(state);
  models.update(1500);
  EXPECT_EQ(models.find_used(red())->settings().obstacle, "");
  EXPECT_EQ(models.find_used(red())->devices().standby, "vxlan1");
}

TEST(Transition, ANodeBehindNatKeepsItsRealAddressWhileOthersMaySendVxlan) {
  const auto is_virtual = [](const Step& step) {
    return uses_virtual_vtep(state_at(step).networks[0]);
  };
  EXPECT_FALSE(is_virtual({kClear, kSealed, true}));
  EXPECT_FALSE(is_virtual({kSealed, kClear, false}));
  EXPECT_TRUE(is_virtual({kSealed}));
  EXPECT_TRUE(is_virtual({kSealed, kClear, true}));
}

}  // namespace shoal::worker::transition_test

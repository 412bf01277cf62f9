// A worker whose peer gets another address while no manager is reachable.
#include <gtest/gtest.h>

#include "model/nat.h"
#include "vxlan/crypt/node_tunnel.h"
#include "worker/assembly/worker_test_host.h"
#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker {
namespace {

class WorkerMoves : public testing::Test {
 protected:
  void SetUp() override {
    host_.managers.networks.at("front").spec.options = {{manager::kEncryptedOption, ""}};
    other_.id = kOther;
    other_.description.tunnel_key.assign(manager::kTunnelKeySize, 'k');
    list_at(kOtherVtep);
    ASSERT_TRUE(host_.attach("front", "/ns/a", "a").ok());
    announce(kOtherVtep);
  }

  void list_at(const Ip& vtep) {
    other_.addresses.data_path = vtep;
    ++other_.version;
    Assignments all = host_.complete();
    all.nodes.push_back(other_);
    host_.worker->assignments().publish(all, host_.loop.now());
    host_.loop.run();
  }
  void announce(const Ip& vtep) {
    const EndpointRecord record{"peer", {}, {Ip::v4({10, 0, 1, 99})}, peer_mac_, vtep};
    host_.gossip.observer->on_entry(network("front").id, id_text("peer"), kOther,
                                    encode_record(record));
    host_.loop.run();
  }
  void answer_at(const Ip& address) {
    const TunnelPath path{kOther, TunnelRoute::kDirect, {}, HostPort{address, vxlan::kTunnelPort}};
    host_.worker->sites().set_tunnel_paths({{path}});
    host_.loop.run();
  }
  TunnelHost peer() { return *host_.kernel.state.tunnel_hosts.begin(); }
  bool is_routed() {
    return reconcile(host_.kernel.state, 1500)
        .tunnels.at(network("front").id)
        .hosts.contains(peer_mac_);
  }

  Host host_;
  manager::Node other_;
  const Mac peer_mac_{{2, 0, 0, 0, 1, 99}};
  const Ip moved_ = Ip::v4({192, 168, 90, 77});
};

TEST_F(WorkerMoves, ANewAddressIsOnlyTriedUntilTheNodeAnswersThere) {
  announce(moved_);
  answer_at(kOtherVtep);
  EXPECT_EQ(peer().vtep, kOtherVtep);
  EXPECT_EQ(peer().other_addresses, (std::vector<HostPort>{{moved_, vxlan::kTunnelPort}}));
  EXPECT_TRUE(is_routed());

  answer_at(moved_);
  EXPECT_EQ(peer().vtep, moved_);
  EXPECT_TRUE(peer().other_addresses.empty());
  EXPECT_TRUE(is_routed());
}

TEST_F(WorkerMoves, AnAnswerFromAnAddressThatNoRecordNamesMovesNothing) {
  answer_at(moved_);
  EXPECT_EQ(peer().vtep, kOtherVtep);
}

TEST_F(WorkerMoves, TheWayBackNeedsAnAnswerToo) {
  announce(moved_);
  answer_at(moved_);
  announce(kOtherVtep);
  EXPECT_EQ(peer().vtep, moved_);
  EXPECT_TRUE(is_routed());
  answer_at(kOtherVtep);
  EXPECT_EQ(peer().vtep, kOtherVtep);
}

TEST_F(WorkerMoves, OnlyANewAddressFromTheManagersOverridesTheMove) {
  announce(moved_);
  answer_at(moved_);
  list_at(kOtherVtep);
  EXPECT_EQ(peer().vtep, moved_);
  const Ip third = Ip::v4({192, 168, 90, 78});
  list_at(third);
  answer_at(moved_);  // This report was on its way.
  EXPECT_EQ(peer().vtep, third);
  EXPECT_TRUE(peer().other_addresses.empty());
}

TEST_F(WorkerMoves, VirtualAddressesAndOtherFamiliesAreNoClaims) {
  for (const Ip& vtep : {Ip::v4({247, 83, 0, 2}), Ip::parse("2001:db8::7").value()}) {
    announce(vtep);
    answer_at(vtep);
    EXPECT_EQ(peer().vtep, kOtherVtep);
    EXPECT_TRUE(peer().other_addresses.empty());
  }
}

TEST_F(WorkerMoves, AHostThatMayBeACloneHasNoTunnelPeers) {
  host_.worker->sites().allow_tunnels(false);
  host_.loop.run();
  EXPECT_TRUE(host_.kernel.state.tunnel_hosts.empty());
  host_.worker->sites().allow_tunnels(true);
  host_.loop.run();
  EXPECT_TRUE(is_routed());
}

}  // namespace
}  // namespace shoal::worker

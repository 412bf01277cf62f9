// The leases of containers on an overlay: parked, resumed, suspended and lost.
#include <gtest/gtest.h>

#include "base/types/error_reason.h"
#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

using State = LeaseReport::State;

class ContainerLeaseTest : public testing::Test {
 protected:
  ContainerLeaseTest() { lease_ = stored(start()); }

  static StoredLease stored(const Result<Attached>& attached) {
    EXPECT_TRUE(attached.ok()) << attached.error().message;
    return attached ? StoredLease{attached->endpoint, attached->generation} : StoredLease();
  }
  Result<Attached> start(const LeaseClaim& claim = {}) {
    AttachRequest request{.network = "front", .space = {.path = "/ns/a"}};
    request.spec.name = "db";
    request.spec.names.hostname = "db";
    request.claim = claim;
    std::optional<Result<Attached>> answer;
    host_.worker->sandboxes().attach(Scope::kOverlay, request,
                                     [&](Result<Attached> got) { answer = std::move(got); });
    host_.loop.run();
    if (!answer) host_.loop.advance(OverlayLeases::kManagerTimeout);
    return answer.value_or(internal_error("not answered"));
  }
  Result<Attached> restart() { return start({.last = lease_, .automatic = true}); }
  void park() {
    keeper().park(lease_.endpoint.id, [](const Status&) {});
    host_.loop.run();
  }
  void stop() {
    park();
    keeper().release(lease_.endpoint.id, [](const Status&) {});
    host_.loop.run();
  }
  // A power failure loses the endpoints' records, and containerd starts after the daemon.
  void reboot(bool with_managers, OverlayRecords records = {}) {
    park();
    host_.worker.reset();
    keeper().release(lease_.endpoint.id, [](const Status&) {});
    keeper().await_containers();
    host_.boot(std::move(records), with_managers);
  }
  // Returns what a power failure leaves if it loses the write that completed the attach. A release
  // that reaches no manager leaves the same.
  OverlayRecords only_an_intent() {
    host_.managers.detach_error = unavailable("no manager");
    keeper().release(lease_.endpoint.id, [](const Status&) {});
    park();
    host_.managers.detach_error.reset();
    EXPECT_EQ(host_.disk.intents(), 1U);
    EXPECT_EQ(host_.managers.leases.size(), 1U);
    return host_.disk.saved;
  }
  void gossip_rival(LeaseRank rank) {
    const EndpointRecord rival{
        "new", {}, {lease_.endpoint.addresses[0].ip}, Mac::from_random(77), kOtherVtep, rank};
    host_.gossip.observer->on_entry(lease_.endpoint.network_id, id_text("new"), kOther,
                                    encode_record(rival));
    host_.loop.run();
  }
  LeaseKeeper& keeper() { return host_.sandboxes.leases(); }
  LeaseReport report() { return keeper().report(lease_.endpoint, false); }
  void expect_same(const Result<Attached>& attached) const {
    ASSERT_TRUE(attached.ok()) << attached.error().message;
    EXPECT_EQ(attached->endpoint.addresses, lease_.endpoint.addresses);
    EXPECT_EQ(attached->endpoint.mac, lease_.endpoint.mac);
  }

  Host host_;
  StoredLease lease_;
};

TEST_F(ContainerLeaseTest, ARestartCallsNoManagerAndHasNoNamesInBetween) {
  park();
  EXPECT_EQ(host_.resolvers.names().size(), 0U);
  EXPECT_TRUE(host_.kernel.state.local.empty());
  expect_same(restart());
  EXPECT_EQ(host_.resolvers.names().size(), 1U);
  EXPECT_EQ(host_.managers.attach_calls, 1);
  EXPECT_EQ(host_.managers.detach_calls, 0);
  stop();
  host_.expect_clean();
}

TEST_F(ContainerLeaseTest, AStoppedContainerGetsItsAddressBackUnlessItIsTaken) {
  stop();
  expect_same(start({.last = lease_}));
  const Ip address = lease_.endpoint.addresses[0].ip;
  lease_.endpoint = host_.managers.leases.begin()->second;
  EXPECT_TRUE(host_.worker->sandboxes()
                  .table()
                  .attached_endpoints(Scope::kOverlay)
                  .at(0)
                  .spec.addresses.empty());
  stop();
  host_.managers.leases[EndpointId(id_text("other"))].addresses = lease_.endpoint.addresses;
  EXPECT_NE(stored(start({.last = lease_})).endpoint.addresses.at(0).ip, address);
}

TEST_F(ContainerLeaseTest, ARebootNeedsNoManager) {
  reboot(false);
  keeper().restore({lease_});
  expect_same(restart());
  host_.connect();
  EXPECT_EQ(report().state, State::kAttached);
  EXPECT_EQ(host_.managers.attach_calls, 1);
}

TEST_F(ContainerLeaseTest, ALeaseIsAnOrphanOnlyOnceTheContainersAreKnown) {
  reboot(true);
  EXPECT_EQ(host_.managers.leases.size(), 1U);
  keeper().restore({});
  host_.loop.run();
  host_.expect_clean();
}

TEST_F(ContainerLeaseTest, AnIntentThatOutlivesAPowerFailureReleasesNoHeldLease) {
  reboot(true, only_an_intent());
  keeper().restore({lease_});
  expect_same(restart());
  EXPECT_EQ(host_.managers.attach_calls, 1);
  EXPECT_TRUE(host_.managers.leases.contains(lease_.endpoint.id));
}

TEST_F(ContainerLeaseTest, AnIntentThatNoContainerHoldsIsReleased) {
  reboot(true, only_an_intent());
  keeper().restore({});
  host_.loop.run();
  host_.expect_clean();
}

TEST_F(ContainerLeaseTest, APossibleCloneWaitsForALeader) {
  reboot(false);
  keeper().restore({lease_});
  host_.worker->driver().set_trust(LeaseTrust::kUnconfirmed);
  EXPECT_EQ(restart().error().code, ErrorClass::kUnavailable);
  EXPECT_TRUE(host_.kernel.state.local.empty());
  host_.worker->driver().set_trust(LeaseTrust::kTrusted);
  expect_same(restart());
}

TEST_F(ContainerLeaseTest, ARemovedNodeHoldsNothing) {
  host_.worker->driver().set_trust(LeaseTrust::kRemoved);
  EXPECT_FALSE(report().held);
  park();
  EXPECT_EQ(restart().error().code, ErrorClass::kUnavailable);
}

TEST_F(ContainerLeaseTest, ALaterLeaseSuspendsItUntilThatClaimDisappears) {
  gossip_rival({0, lease_.endpoint.version + 1});
  EXPECT_EQ(report().state, State::kSuspended);
  EXPECT_TRUE(host_.kernel.state.local.empty());
  EXPECT_TRUE(host_.gossip.entries.at(lease_.endpoint.network_id).empty());
  EXPECT_EQ(host_.resolvers.names().size(), 1U);
  host_.gossip.observer->on_entry_removed(lease_.endpoint.network_id, id_text("new"), kOther);
  host_.loop.run();
  EXPECT_EQ(report().state, State::kAttached);
  EXPECT_EQ(host_.kernel.state.local.size(), 1U);
  EXPECT_EQ(host_.managers.detach_calls, 0);
}

TEST_F(ContainerLeaseTest, ALeaseOfATrialRestoreCountsOnlyOnceTheNodeFollowsIt) {
  gossip_rival({1, 1});
  EXPECT_EQ(report().state, State::kAttached);
  EXPECT_EQ(host_.worker->snapshot().peers, 0U);
  host_.generation = 1;
  host_.connect();
  EXPECT_EQ(host_.worker->snapshot().peers, 1U);
}

TEST_F(ContainerLeaseTest, ALeaseOfAnOlderReleaseLoses) {
  gossip_rival({});
  EXPECT_EQ(report().state, State::kAttached);
  EXPECT_TRUE(host_.kernel.state.remote.empty());
  EXPECT_EQ(host_.resolvers.names().size(), 1U);
}

TEST_F(ContainerLeaseTest, ARestoredLeaderDecidesAgainstALeaseThatItDoesNotKnow) {
  gossip_rival({0, lease_.endpoint.version + 1});
  host_.generation = 1;
  host_.connect();
  EXPECT_EQ(report().state, State::kAttached);
  EXPECT_EQ(host_.disk.saved.attachments.at(lease_.endpoint.id).generation, 1U);
}

TEST_F(ContainerLeaseTest, OnlyAUserReconnectsAfterAForcedDisconnect) {
  host_.managers.leases.clear();
  host_.loop.advance(std::chrono::seconds(1));
  host_.connect();
  EXPECT_EQ(report().state, State::kDisconnected);
  EXPECT_EQ(restart().error().reason, ErrorReason::kStaysDisconnected);
  EXPECT_TRUE(start({.last = lease_, .lost = true}).ok());
}

TEST_F(ContainerLeaseTest, ALeaseThatARestoreLostIsReplacedUnlessItsNameIsTaken) {
  manager::Endpoint successor = lease_.endpoint;
  host_.managers.leases.clear();
  host_.generation = 1;
  host_.loop.advance(std::chrono::seconds(1));
  host_.connect();
  EXPECT_EQ(report().state, State::kRevoked);
  successor.id = EndpointId(id_text("new"));
  host_.managers.leases[successor.id] = successor;
  EXPECT_EQ(restart().error().reason, ErrorReason::kStaysDisconnected);
  host_.managers.leases.clear();
  expect_same(restart());
}

TEST_F(ContainerLeaseTest, AParkedLeaseIsRenamedAndLeavesWithItsNode) {
  park();
  host_.sandboxes.rename(lease_.endpoint.id, "old", [](const Status& s) { EXPECT_TRUE(s.ok()); });
  host_.loop.run();
  EXPECT_EQ(host_.managers.leases.at(lease_.endpoint.id).spec.name, "old");
  host_.worker->driver().leave([](const Status&) {});
  host_.loop.run();
  EXPECT_TRUE(host_.managers.leases.empty());
  EXPECT_EQ(report().state, State::kRevoked);
}

}  // namespace
}  // namespace shoal::worker

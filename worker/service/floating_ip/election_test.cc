// Elections on a simulated LAN, with the nodes' kernels, a foreign machine and a client.
#include "worker/service/floating_ip/election.h"

#include <gtest/gtest.h>

#include <set>
#include <vector>

#include "base/ports/ports.h"
#include "worker/service/floating_ip/candidacy.h"

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;
using IpWill = FloatingIpCandidacy::Will;

class FloatingIpLan {
 public:
  static constexpr int kForeign = -1;
  static constexpr FloatingIpCandidacy kFit{IpWill::kTake, {1, true, 0}, true};

  struct Host {
    FloatingIpCandidacy candidacy = kFit;
    std::optional<FloatingIpElection> election{};  // empty: no process runs
    Instant expires{};                             // the kernel's address
    int segment = 0;                               // The client and the foreign machine are on 0.
    bool deaf = false;
  };

  explicit FloatingIpLan(int size, uint64_t seed = 1)
      : rng(seed), hosts_(static_cast<size_t>(size)) {
    address_ = Ip::v4(static_cast<uint32_t>(rng.next()));
    for (int i = 0; i < size; ++i) start(i);
  }

  Host& host(int i) { return hosts_.at(static_cast<size_t>(i)); }
  FloatingIpElection& election(int i) { return host(i).election.value(); }  // NOLINT
  int size() const { return static_cast<int>(hosts_.size()); }
  static NodeId id_of(int i) { return NodeId(std::string(25, static_cast<char>('a' + i))); }
  static Mac mac_of(int i) { return Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(i)}); }

  void start(int i) {
    host(i).election.emplace(id_of(i), address_, host(i).candidacy, has_address(i), now);
  }
  void kill_process(int i) { host(i).election.reset(); }
  void kill_host(int i) {
    kill_process(i);
    host(i).expires = {};
  }
  void set(int i, const FloatingIpCandidacy& candidacy) {
    host(i).candidacy = candidacy;
    if (host(i).election) election(i).set_candidacy(candidacy, now);
    apply(i);
  }
  void retire(int i) {
    election(i).retire();
    apply(i);
    kill_process(i);
  }

  bool has_address(int i) { return now < host(i).expires; }
  std::set<int> holders() {
    std::set<int> out;
    for (int i = 0; i < size(); ++i) {
      if (has_address(i)) out.insert(i);
    }
    return out;
  }
  // Returns the only holder, once the client sends to it.
  int holder() {
    EXPECT_EQ(holders(), std::set{client_sends_to});
    return client_sends_to;
  }
  void run(Duration time) {
    for (const Instant end = now + time; now < end;) step();
  }
  // Returns everybody who had the address during that time.
  std::set<int> holders_during(Duration time) {
    std::set<int> out;
    for (const Instant end = now + time; now < end; step()) out.merge(holders());
    return out;
  }

  SeededRng rng;
  Instant now = Instant() + 1h;
  uint64_t loss_percent = 0;
  bool drops_claims = false;
  bool foreign = false;
  int client_sends_to = kForeign;

 private:
  struct Frame {
    int from;
    int to;
    std::optional<FloatingIpClaim> claim;
    bool probe;  // If it is neither a claim nor a probe, it shows that `from` uses the address.
  };

  int segment_of(int i) { return i == kForeign ? 0 : host(i).segment; }
  void broadcast(int from, const std::optional<FloatingIpClaim>& claim, bool probe) {
    for (int to = kForeign; to < size(); ++to) {
      if (to != from) frames_.push_back({from, to, claim, probe});
    }
  }
  void apply(int i) {
    if (!host(i).election) return;
    host(i).expires = election(i).holds() ? now + FloatingIpElection::kLifetime : Instant();
    const FloatingIpElection::Effects effects = election(i).take_effects();
    if (effects.claim && !drops_claims) broadcast(i, effects.claim, false);
    if (effects.announce) broadcast(i, {}, false);
    if (effects.announce && segment_of(i) == 0) client_sends_to = i;
    if (effects.probe) broadcast(i, {}, true);
  }
  void deliver(const Frame& frame) {
    const int to = frame.to;
    if (segment_of(frame.from) != segment_of(to) || (to != kForeign && host(to).deaf)) return;
    if (rng.below(100) < loss_percent) return;
    if (frame.probe) {
      if (to == kForeign ? foreign : has_address(to))
        frames_.push_back({to, frame.from, {}, false});
      return;
    }
    if (to == kForeign || !host(to).election) return;
    if (frame.claim) {
      election(to).receive(*frame.claim, now);
    } else {
      election(to).receive_user(mac_of(frame.from), now);
    }
  }
  void step() {
    now = now + 25ms;
    for (const Frame& frame : std::exchange(frames_, {})) deliver(frame);
    for (int i = 0; i < size(); ++i) {
      if (host(i).election && now >= election(i).next_deadline()) election(i).tick(now);
      apply(i);
    }
  }

  std::vector<Host> hosts_;
  Ip address_;
  std::vector<Frame> frames_;
};

class FloatingIpElectionTest : public testing::Test {
 protected:
  FloatingIpElectionTest() {
    EXPECT_EQ(lan.holders_during(3s).size(), 1U);
    first = lan.holder();
    other = (first + 1) % 3;
  }
  static FloatingIpCandidacy with(FloatingIpFitness fitness) {
    return {IpWill::kTake, fitness, true};
  }

  FloatingIpLan lan{3};
  int first;
  int other;
};

TEST_F(FloatingIpElectionTest, MovesWithinThreeSecondsAndDoesNotMoveBack) {
  EXPECT_EQ(lan.election(other).holder(lan.now), FloatingIpLan::id_of(first));
  lan.kill_host(first);
  lan.run(2500ms);
  const int second = lan.holder();
  EXPECT_NE(second, first);
  lan.start(first);
  EXPECT_EQ(lan.holders_during(60s), std::set{second});
}

TEST_F(FloatingIpElectionTest, DrainHandsOverWithinASecondAndPauseKeeps) {
  lan.set(first, {IpWill::kKeep, FloatingIpLan::kFit.fitness});
  EXPECT_EQ(lan.holders_during(10s), std::set{first});
  lan.set(other, {IpWill::kKeep, FloatingIpLan::kFit.fitness});
  lan.set(first, {});
  lan.run(800ms);
  EXPECT_EQ(lan.holder(), 3 - first - other);
}

TEST_F(FloatingIpElectionTest, ReplacedProcessKeepsTheAddressWithoutAWarning) {
  lan.kill_process(first);
  EXPECT_EQ(lan.holders_during(3s), std::set{first});
  for (const int i : {other, 3 - first - other})
    EXPECT_FALSE(lan.election(i).foreign_user(lan.now));
  lan.start(first);
  EXPECT_EQ(lan.holders_during(30s), std::set{first});
  lan.kill_process(first);
  lan.run(5s);
  EXPECT_NE(lan.holder(), first);
}

TEST_F(FloatingIpElectionTest, YieldsToAForeignMachineUntilItGoes) {
  lan.foreign = true;
  lan.run(4s);
  lan.loss_percent = 2;
  EXPECT_EQ(lan.holders_during(60s), std::set<int>{});
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(lan.election(i).foreign_user(lan.now), FloatingIpLan::mac_of(-1)) << i;
  }
  lan.foreign = false;
  lan.run(5s);
  EXPECT_FALSE(lan.election(lan.holder()).foreign_user(lan.now));
}

TEST(FloatingIpProbes, NeverTakeAnAddressThatIsInUse) {
  FloatingIpLan lan(3);
  lan.foreign = true;
  EXPECT_EQ(lan.holders_during(30s), std::set<int>{});
}

TEST_F(FloatingIpElectionTest, AfterAPartitionTheConnectedSideKeepsTheAddress) {
  lan.host(first).segment = 1;
  lan.set(first, with({1, false, 0}));
  lan.run(5s);
  ASSERT_EQ(lan.holders().size(), 2U);
  const int second = lan.client_sends_to;
  lan.host(first).segment = 0;
  lan.run(600ms);
  EXPECT_EQ(lan.holders_during(10s), std::set{second});
  EXPECT_EQ(lan.holder(), second);
}

TEST_F(FloatingIpElectionTest, HolderThatIsCutOffFromTheClusterHandsOverWithoutADuplicate) {
  lan.set(first, with({1, false, 0}));
  EXPECT_EQ(lan.holders_during(2900ms), std::set{first});
  for (int i = 0; i < 100; ++i) ASSERT_LE(lan.holders_during(25ms).size(), 1U);
  EXPECT_NE(lan.holder(), first);
}

TEST_F(FloatingIpElectionTest, HolderThatCannotReceiveLosesTheClients) {
  lan.host(first).deaf = true;
  lan.set(first, with({0, false, 0}));
  lan.run(6s);
  EXPECT_NE(lan.client_sends_to, first);
}

TEST_F(FloatingIpElectionTest, FollowsLocalTasksButOutlastsARollingUpdate) {
  lan.set(other, with({1, true, 1}));
  lan.run(5s);
  ASSERT_EQ(lan.holder(), other);
  lan.set(first, with({1, true, 1}));
  lan.set(other, with({1, true, 0}));
  EXPECT_EQ(lan.holders_during(25s), std::set{other});
  lan.run(10s);
  EXPECT_EQ(lan.holder(), first);
}

TEST_F(FloatingIpElectionTest, NodeWithoutASessionDoesNotTrustItsFitness) {
  lan.set(other, {IpWill::kTake, {2, true, 0}, false});
  EXPECT_EQ(lan.holders_during(10s), std::set{first});
}

TEST_F(FloatingIpElectionTest, NodeWithoutASessionLeavesARetiredAddressAlone) {
  lan.set(other, {IpWill::kTake, FloatingIpLan::kFit.fitness, false});
  lan.retire(3 - first - other);
  lan.retire(first);
  EXPECT_EQ(lan.holders_during(60s), std::set<int>{});
  lan.set(other, FloatingIpLan::kFit);
  lan.run(3s);
  EXPECT_EQ(lan.holder(), other);
}

void disturb_floating_ip(FloatingIpLan& lan) {
  const auto pick = [&lan](int bound) {
    return static_cast<int>(lan.rng.below(static_cast<uint64_t>(bound)));
  };
  const int i = pick(lan.size());
  const int action = pick(9);
  if (action == 0) lan.kill_host(i);
  if (action == 1) lan.kill_process(i);
  if (action == 2 || action == 3) lan.start(i);
  if (action == 4) lan.host(i).segment = pick(3);
  if (action == 5) lan.loss_percent = static_cast<uint64_t>(pick(3)) * 30;
  if (action == 6) lan.foreign = pick(4) == 0;
  if (action < 7) return;
  const FloatingIpFitness fitness{static_cast<uint16_t>(pick(2)), pick(4) != 0,
                                  static_cast<uint16_t>(pick(2))};
  lan.set(i, {static_cast<IpWill>(std::min(pick(5), 2)), fitness, pick(4) != 0});
}

TEST(FloatingIpSimulation, EndsWithOneFittestHolderThatTheClientKnows) {
  for (uint64_t seed = 1; seed <= 64; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    FloatingIpLan lan(2 + static_cast<int>(seed % 5), seed);
    // Some switches forward only ARP and IP. The probes alone must then settle on one holder.
    lan.drops_claims = seed % 8 == 0;
    for (int i = 0; i < 25; ++i) {
      disturb_floating_ip(lan);
      lan.run(std::chrono::milliseconds(lan.rng.below(3000)));
    }
    lan.loss_percent = 0;
    lan.foreign = false;
    std::optional<FloatingIpFitness> best;
    bool all_run = true;
    bool possible = false;
    for (int i = 0; i < lan.size(); ++i) {
      FloatingIpLan::Host& host = lan.host(i);
      host.segment = 0;
      all_run = all_run && (host.election || !lan.has_address(i));
      if (!host.election || host.candidacy.will != IpWill::kTake) continue;
      possible = true;
      if (host.candidacy.has_session) {
        best = std::max(best, std::optional(host.candidacy.fitness));
      }
    }
    lan.run(lan.drops_claims ? 15s : all_run ? 700ms : FloatingIpElection::kLifetime + 700ms);
    for (int i = 0; i < 1600 && !lan.drops_claims; ++i) {
      ASSERT_LE(lan.holders_during(25ms).size(), 1U);
    }
    if (lan.drops_claims) lan.run(40s);
    const std::set<int> holders = lan.holders_during(10s);
    ASSERT_LE(holders.size(), 1U);
    if (!possible) continue;
    ASSERT_EQ(holders, std::set{lan.holder()});
    ASSERT_TRUE(lan.drops_claims || lan.host(lan.holder()).candidacy.fitness >= best);
  }
}

TEST(FloatingIpWishes, CountTheServicesThatShareAnAddress) {
  const NodeId self = FloatingIpLan::id_of(0);
  const NodeId peer = FloatingIpLan::id_of(1);
  const Ip shared = Ip::v4(1);
  const Ip single = Ip::v4(2);
  manager::ServiceView web;
  web.name = "web";
  web.floating = {shared};
  web.prefers_local = true;
  web.backends.insert({.node = self});
  manager::ServiceView api;
  api.name = "api";
  api.floating = {shared, single};
  api.backends.insert({.node = peer});
  FloatingIpNode node{self, IpWill::kTake, true, true, 2};
  const auto fitness = [&](const Ip& address, const std::set<NodeId>& missing) {
    return floating_ip_wishes({&web, &api}, node, missing).at(address).candidacy.fitness;
  };
  EXPECT_EQ(floating_ip_wishes({&web, &api}, node, {}).at(shared).services,
            (std::vector<std::string>{"api", "web"}));
  EXPECT_EQ(fitness(shared, {}), (FloatingIpFitness{2, true, 1}));
  EXPECT_EQ(fitness(shared, {peer}), (FloatingIpFitness{1, false, 1}));
  EXPECT_EQ(fitness(single, {}), (FloatingIpFitness{1, true, 0}));
  node.has_mesh = false;
  EXPECT_EQ(fitness(single, {}).services, 0);
}

}  // namespace
}  // namespace shoal::worker

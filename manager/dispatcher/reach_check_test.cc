#include "manager/dispatcher/reach_check.h"

#include <gmock/gmock.h>

#include <deque>
#include <map>
#include <set>

#include "proto/agent_ports.pb.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

// Nodes that serve shoal.agent.Ports. Their IDs are their numbers, and node 0 is the relay.
class ReachCheckTest : public testing::Test {
 protected:
  using Pairs = std::vector<std::pair<NodeId, NodeId>>;

  static NodeId id(size_t number) { return NodeId(std::to_string(number)); }

  Reach check(size_t count, ReachTransport transport = ReachTransport::kTunnel) {
    ReachQuestion question{transport, {}, {id(0)}, 1};
    for (size_t i = 0; i < count; ++i) question.nodes.push_back(id(i));
    std::vector<Reach> results;
    std::deque<std::function<void()>> answers;
    const auto call = [&](const NodeId& node, const char* method, const std::string& request,
                          const RelayedCalls::Done& done) {
      ++calls_;
      if (down_.contains(node)) return done(unavailable("no session"));
      answers.emplace_back([done, answer = serve(node, method, request)] { done(answer); });
    };
    probe_reach(std::move(question), call,
                [&](Reach reach) { results.push_back(std::move(reach)); });
    for (; !answers.empty(); answers.pop_front()) answers.front()();
    EXPECT_EQ(results.size(), 1U);
    EXPECT_TRUE(listeners_.empty());
    return results.empty() ? Reach() : results.front();
  }

  std::function<bool(const NodeId& from, const NodeId& to, agent::ProbeKind)> drops_ =
      [](const NodeId&, const NodeId&, agent::ProbeKind) { return false; };
  std::set<NodeId> down_;
  std::set<NodeId> behind_nat_;
  size_t calls_ = 0;
  size_t probes_ = 0;

 private:
  std::string serve(const NodeId& node, std::string_view method, const std::string& bytes) {
    if (method == rpc::kListenForProbes.name) {
      listeners_[node].Clear();
      return {};
    }
    if (method == rpc::kSendProbes.name) return send_probes(node, bytes);
    agent::CollectProbesRequest request;
    EXPECT_TRUE(request.ParseFromString(bytes));
    std::string arrivals = listeners_.at(node).SerializeAsString();
    listeners_.at(node).Clear();
    if (request.last()) listeners_.erase(node);
    return arrivals;
  }

  std::string send_probes(const NodeId& node, const std::string& bytes) {
    agent::SendProbesRequest request;
    EXPECT_TRUE(request.ParseFromString(bytes));
    agent::SendProbesResponse response;
    for (const auto& target : request.targets()) {
      ++probes_;
      const NodeId to(target.node_id());
      agent::SentProbe& sent = *response.add_probes();
      sent.set_behind_nat(behind_nat_.contains(to));
      if (sent.behind_nat() || !listeners_.contains(to) || drops_(node, to, target.kinds(0)))
        continue;
      if (target.kinds(0) == agent::CONTROL_TCP) {
        sent.set_outcome(agent::SentProbe::PASSED);
      } else {
        listeners_.at(to).add_arrivals()->set_sender(request.sender());
      }
    }
    return response.SerializeAsString();
  }

  std::map<NodeId, agent::CollectProbesResponse> listeners_;
};

TEST_F(ReachCheckTest, OpenPortsAreComplete) {
  for (const size_t count : {0U, 1U, 3U}) EXPECT_TRUE(check(count).complete()) << count;
}

TEST_F(ReachCheckTest, NamesTheDirectionOfEachTransport) {
  drops_ = [](const NodeId&, const NodeId& to, agent::ProbeKind kind) {
    return to == id(2) && kind == agent::TUNNEL_UDP;
  };
  EXPECT_EQ(check(3).blocked, (Pairs{{id(0), id(2)}, {id(1), id(2)}}));
  EXPECT_TRUE(check(3, ReachTransport::kClear).complete());
  EXPECT_TRUE(check(3, ReachTransport::kTunnelOrRelay).complete());
  drops_ = [](const NodeId& from, const NodeId& to, agent::ProbeKind) {
    return from == id(2) && to == id(0);
  };
  EXPECT_EQ(check(3, ReachTransport::kTunnelOrRelay).blocked, (Pairs{{id(2), id(0)}}));
}

TEST_F(ReachCheckTest, RepeatsALostProbe) {
  drops_ = [this](const NodeId&, const NodeId&, agent::ProbeKind) { return probes_ == 1; };
  EXPECT_TRUE(check(3).complete());
  EXPECT_EQ(probes_, 7U);
}

TEST_F(ReachCheckTest, ANodeThatIsDownIsSilentAndNotBlocked) {
  down_ = {id(1)};
  const Reach reach = check(3);
  EXPECT_EQ(reach.silent, std::vector{id(1)});
  EXPECT_TRUE(reach.blocked.empty());
  down_ = {id(0), id(1), id(2)};
  EXPECT_EQ(check(3).silent.size(), 3U);
}

TEST_F(ReachCheckTest, OnlyTheTunnelCrossesNat) {
  behind_nat_ = {id(1)};
  EXPECT_TRUE(check(2).complete());
  EXPECT_EQ(check(2, ReachTransport::kClear).blocked, (Pairs{{id(0), id(1)}}));
}

TEST_F(ReachCheckTest, FindsOneClosedHostOfAThousandAtALinearCost) {
  drops_ = [](const NodeId&, const NodeId& to, agent::ProbeKind) { return to == id(500); };
  EXPECT_EQ(check(1000).blocked.size(), kReachPeers);
  EXPECT_LE(calls_, 5000U);
  EXPECT_EQ(probes_, 1001 * kReachPeers);
}

}  // namespace
}  // namespace shoal::manager

#include "worker/assembly/manager_search.h"

#include <gtest/gtest.h>

#include <set>

#include "vxlan/crypt/noise.h"
#include "worker/session/manager_query.h"
#include "worker/types/fake_loop.h"

namespace shoal::worker {
namespace {

using manager::Invitation;

class ManagerSearchTest : public testing::Test {
 protected:
  static constexpr uint8_t kNodes = 10;

  struct Sent {
    HostPort to;
    Bytes datagram;
  };
  struct Member {
    std::unique_ptr<ManagerSearch> search;
    std::optional<Invitation> managers;
    std::vector<Sent> sent;
    std::vector<Invitation> answers;
  };

  // Node 0 has no session. Each node has a gossip port of its own.
  ManagerSearchTest() {
    for (uint8_t i = 0; i < kNodes; ++i) {
      crypto::SecretKey secret;
      rng_.fill(secret);
      manager::Node& node = nodes_[id_of(i)];
      node.id = id_of(i);
      node.addresses.gossip = address_of(i);
      const vxlan::PublicKey key = vxlan::KeyPair::from_secret(secret).public_key;
      node.description.tunnel_key = as_text(key);
      Member& member = members_.at(i);
      ManagerSearch::Ports ports;
      ports.send = [&member](const HostPort& to, ByteView datagram) {
        member.sent.push_back({to, Bytes(datagram.begin(), datagram.end())});
      };
      ports.own_managers = [&member] { return member.managers; };
      ports.on_answer = [&member](const Invitation& answer) { member.answers.push_back(answer); };
      member.search = std::make_unique<ManagerSearch>(
          node.id, secret, nodes_, std::move(ports),
          std::make_unique<fakes::FakeLoop::LoopTimer>(loop_), loop_, rng_);
      if (i == 0) continue;
      member.managers = managers_;
      member.search->on_session(true);
    }
  }

  static NodeId id_of(uint8_t i) { return NodeId(std::string(kIdLength, "abcdefghij"[i])); }
  static HostPort address_of(uint8_t i) {
    return {Ip::v4({192, 0, 2, i}), static_cast<uint16_t>(8000 + i)};
  }
  Member& at(const HostPort& address) { return members_.at(address.port - 8000U); }
  Member& seeker() { return members_[0]; }
  Sent first_query() {
    loop_.advance(ManagerSearch::kPatience);
    return std::exchange(seeker().sent, {}).at(0);
  }
  // Returns what the receiver of the query sends back.
  std::vector<Sent> deliver(const Sent& query) {
    at(query.to).search->receive(source_, query.datagram);
    return std::exchange(at(query.to).sent, {});
  }

  fakes::FakeLoop loop_;
  SeededRng rng_{7};
  std::map<NodeId, manager::Node> nodes_;
  std::array<Member, kNodes> members_;
  const Invitation managers_{3, {{Ip::v4({198, 51, 100, 1}), 4377}}};
  const HostPort source_{Ip::v4({203, 0, 113, 9}), 8000};  // Node 0 has moved there.
};

TEST_F(ManagerSearchTest, AsksAFewNodesAtATimeUntilItHasASession) {
  loop_.advance(ManagerSearch::kPatience - std::chrono::milliseconds(1));
  EXPECT_TRUE(seeker().sent.empty());
  seeker().search->on_session(false);  // A failed try does not restart the wait.
  loop_.advance(std::chrono::milliseconds(1));
  EXPECT_EQ(seeker().sent.size(), ManagerSearch::kNodesPerRound);
  loop_.advance(2 * ManagerSearch::kInterval);
  EXPECT_EQ(seeker().sent.size(), 3 * ManagerSearch::kNodesPerRound);
  std::set<HostPort> asked;
  for (const Sent& each : seeker().sent) asked.insert(each.to);
  EXPECT_EQ(asked.size(), kNodes - 1U);
  EXPECT_FALSE(asked.contains(address_of(0)));

  seeker().search->on_session(true);
  seeker().sent.clear();
  loop_.advance(std::chrono::minutes(1));
  for (const Member& member : members_) EXPECT_TRUE(member.sent.empty());
}

TEST_F(ManagerSearchTest, AReturningManagerAsksForAWhileAlthoughItHasASession) {
  seeker().search->ask_on_return();
  seeker().search->on_session(true);
  loop_.advance(ManagerSearch::kInterval);
  seeker().search->receive(source_, deliver(seeker().sent.at(0)).at(0).datagram);
  EXPECT_EQ(seeker().answers, std::vector{managers_});
  loop_.advance(std::chrono::minutes(1));
  EXPECT_EQ(seeker().sent.size(), ManagerSearch::kReturnRounds * ManagerSearch::kNodesPerRound);
  seeker().sent.clear();
  seeker().search->on_session(false);
  loop_.advance(ManagerSearch::kPatience);
  EXPECT_EQ(seeker().sent.size(), ManagerSearch::kNodesPerRound);
}

TEST_F(ManagerSearchTest, ASmallClusterIsAskedOncePerRound) {
  std::erase_if(nodes_, [](const auto& item) { return item.first > id_of(1); });
  loop_.advance(ManagerSearch::kPatience);
  EXPECT_EQ(seeker().sent.size(), 1U);
  nodes_.clear();
  loop_.advance(ManagerSearch::kInterval);
  EXPECT_EQ(seeker().sent.size(), 1U);
}

TEST_F(ManagerSearchTest, TheAnswerGoesToTheSourceAndIsNoLargerThanTheQuery) {
  const Sent query = first_query();
  const HostPort longest{Ip::parse("2001:db8::1").value(), 2377};
  const Invitation largest{UINT64_MAX, std::vector(Invitation::kMaxManagers, longest)};
  at(query.to).managers = largest;
  const Sent answer = deliver(query).at(0);
  EXPECT_EQ(answer.to, source_);
  EXPECT_LE(answer.datagram.size(), query.datagram.size());
  seeker().search->receive(query.to, answer.datagram);
  EXPECT_EQ(seeker().answers, std::vector{largest});
  EXPECT_TRUE(seeker().sent.empty());
}

TEST_F(ManagerSearchTest, ANodeWithoutASessionDoesNotAnswer) {
  const Sent query = first_query();
  at(query.to).managers.reset();
  EXPECT_TRUE(deliver(query).empty());
}

TEST_F(ManagerSearchTest, ARemovedNodeGetsNoAnswer) {
  const Sent query = first_query();
  ASSERT_EQ(deliver(query).size(), 1U);
  nodes_.erase(id_of(0));
  EXPECT_TRUE(deliver(query).empty());
}

TEST_F(ManagerSearchTest, AnAnswerCountsOnlyForItsOwnSearch) {
  const Sent answer = deliver(first_query()).at(0);
  seeker().search->on_session(true);
  seeker().search->receive(source_, answer.datagram);
  seeker().search->on_session(false);
  first_query();
  seeker().search->receive(source_, answer.datagram);
  EXPECT_TRUE(seeker().answers.empty());
}

TEST_F(ManagerSearchTest, DamagedAndMisdirectedDatagramsAreIgnored) {
  const Sent query = first_query();
  const Sent answer = deliver(query).at(0);
  for (size_t i = 0; i < query.datagram.size(); ++i) {
    for (const Bytes& whole : {query.datagram, answer.datagram}) {
      Bytes flipped = whole;
      flipped[i] ^= 1U;
      for (Member& member : members_) {
        member.search->receive(source_, flipped);
        member.search->receive(source_, ByteView(whole).first(i));
      }
    }
  }
  for (Member& member : members_) {
    if (&member != &at(query.to)) member.search->receive(source_, query.datagram);
    if (&member != &seeker()) member.search->receive(source_, answer.datagram);
    EXPECT_TRUE(member.sent.empty());
    EXPECT_TRUE(member.answers.empty());
  }
}

}  // namespace
}  // namespace shoal::worker

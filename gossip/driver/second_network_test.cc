// Gossip over a second network, which other addresses of the loopback interface stand for.
#include <gtest/gtest.h>

#include <set>
#include <thread>

#include "base/runtime/system_ports.h"
#include "gossip/driver/gossip.h"

namespace shoal::gossip {
namespace {

class TwoNetworkNode : private Observer {
 public:
  // The node listens on 127.0.0.`number`, and advertises 127.0.0.`advertised`.
  TwoNetworkNode(uint8_t number, uint8_t advertised)
      : id(std::string(kIdLength, static_cast<char>('a' + number))), number_(number) {
    Config config{id, ClusterId(std::string(kIdLength, 'c'))};
    config.bind = {Ip::v4({127, 0, 0, number}), 0};
    config.advertise = {Ip::v4({127, 0, 0, advertised}), 0};
    config.epoch = 1000;
    strand_.start("gossip-test");
    strand_.call([&] {
      gossip_ = Gossip::start(config, {{{1, {}}}}, strand_, clock_, rng_, *this).value();
      gossip_->join_network(network_);
      EXPECT_TRUE(gossip_->upsert(network_, "key", {1}).ok());
      bound = gossip_->bound();
    });
  }
  ~TwoNetworkNode() override {
    strand_.call([this] { gossip_.reset(); });
    strand_.stop();
  }

  HostPort second_address() const { return {Ip::v4({127, 0, 1, number_}), bound.port}; }
  void join_second(bool advertised, std::map<NodeId, HostPort> detours) {
    const SecondNetwork network{{second_address().ip, 24}, 1280, advertised, std::move(detours)};
    EXPECT_TRUE(strand_.call([&] { return gossip_->set_second_network(network); }).ok());
  }
  // Calls `condition` on the strand until it holds.
  bool eventually(const std::function<bool(Gossip&)>& condition) {
    const Instant end = clock_.now() + std::chrono::seconds(20);
    while (!strand_.call([&] { return condition(*gossip_); })) {
      if (clock_.now() > end) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return true;
  }
  void set_seed(const HostPort& seed) {
    strand_.call([&] { gossip_->set_seeds({seed}); });
  }
  bool learns_entry_of(const TwoNetworkNode& other) {
    return eventually([&](Gossip&) { return owners_.contains(other.id); });
  }

  const NodeId id;
  HostPort bound;

 private:
  void on_entry(const NetworkId&, const std::string&, const NodeId& owner, const Bytes&) override {
    owners_.insert(owner);
  }
  void on_entry_removed(const NetworkId&, const std::string&, const NodeId&) override {}
  void on_member(const MemberInfo&) override {}

  const uint8_t number_;
  const NetworkId network_{std::string(kIdLength, 'n')};
  Strand strand_;
  SystemClock clock_;
  SystemRng rng_;
  std::set<NodeId> owners_;
  std::unique_ptr<Gossip> gossip_;
};

TEST(GossipSecondNetwork, CarriesEntriesBetweenNodesWhoseAdvertisedAddressesAreUnreachable) {
  TwoNetworkNode ordinary(1, 101);
  TwoNetworkNode hidden(2, 102);
  ordinary.join_second(false, {});
  hidden.join_second(true, {{ordinary.id, ordinary.second_address()}});
  hidden.set_seed(ordinary.bound);
  EXPECT_TRUE(ordinary.learns_entry_of(hidden));
  EXPECT_TRUE(hidden.learns_entry_of(ordinary));
  EXPECT_TRUE(ordinary.eventually([&](Gossip& gossip) {
    return gossip.members().size() == 1 && gossip.members()[0].address == hidden.second_address();
  }));
}

TEST(GossipAddressCheck, OnlyTheNamedNodeProvesAnAddress) {
  TwoNetworkNode asker(1, 1);
  TwoNetworkNode other(2, 2);
  const NodeId absent(std::string(kIdLength, 'z'));
  EXPECT_TRUE(asker.eventually([&](Gossip& gossip) {
    gossip.check_address(absent, other.bound);
    gossip.check_address(other.id, other.bound);
    return gossip.answered_at(other.id, other.bound).has_value();
  }));
  EXPECT_TRUE(asker.eventually([&](Gossip& gossip) {
    return !gossip.answered_at(absent, other.bound) &&
           !gossip.answered_at(other.id, other.second_address());
  }));
}

}  // namespace
}  // namespace shoal::gossip

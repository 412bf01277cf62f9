#include "worker/overlay/peers.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/ports/ports.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kNodes = 4;
constexpr uint32_t kValues = 12;  // There are this many keys, names and addresses.

NodeId node(uint64_t number) { return NodeId("node" + std::to_string(number)); }
Ip address(uint64_t number) { return Ip::v4(0x0a000000 + static_cast<uint32_t>(number)); }

// The rules of Peers, without any index.
struct Oracle {
  struct Entry {
    NetworkId network;
    std::string key;
    NodeId owner;
    EndpointRecord record;
    bool hidden = false;
    bool named = true;
    bool superseded = false;  // Another endpoint has taken its name.
    bool loses = false;
  };

  void upsert(const Entry& added) {
    const auto is_same = [&](const Entry& each) {
      return each.network == added.network && each.key == added.key && each.owner == added.owner &&
             each.record == added.record && !each.hidden;
    };
    if (std::ranges::any_of(entries, is_same)) return;
    std::erase_if(entries, [&](const Entry& each) {
      const std::vector<Ip>& ips = each.record.ips;
      const bool taken = each.record.mac == added.record.mac ||
                         std::ranges::find_first_of(ips, added.record.ips) != ips.end();
      const bool is_later =
          added.record.rank != LeaseRank() && each.record.rank > added.record.rank;
      return each.network == added.network &&
             (each.key == added.key || (each.hidden && taken && !is_later));
    });
    entries.push_back(added);
    settle();
    for (Entry& each : entries) {
      if (each.hidden && each.network == added.network && each.record.name == added.record.name &&
          !entries.back().loses) {
        each.superseded = true;
      }
    }
  }
  void settle() {
    for (Entry& each : entries) {
      each.loses = std::ranges::any_of(entries, [&](const Entry& other) {
        const std::vector<Ip>& ips = each.record.ips;
        const bool shares = each.record.mac == other.record.mac ||
                            std::ranges::find_first_of(ips, other.record.ips) != ips.end();
        return shares && each.network == other.network &&
               std::tie(other.record.rank, other.key) > std::tie(each.record.rank, each.key);
      });
    }
  }
  void remove(const Entry& removed, bool failed) {
    const auto found = std::ranges::find_if(entries, [&](const Entry& each) {
      return each.network == removed.network && each.key == removed.key &&
             each.owner == removed.owner;
    });
    if (found == entries.end()) return;
    found->hidden = true;
    found->named = kept.contains(removed.owner);
    found->superseded = false;
    if (!failed) entries.erase(found);
  }
  void set_kept(const NodeId& owner, bool keep, bool failed) {
    const bool changed = keep ? kept.insert(owner).second : kept.erase(owner) != 0;
    for (Entry& each : entries) {
      if (!changed || !failed || !each.hidden || each.owner != owner) continue;
      each.named = keep;
      each.superseded = false;
    }
  }

  std::vector<Entry> entries;
  std::set<NodeId> kept;
};

class PeersAndOracle {
 public:
  explicit PeersAndOracle(uint64_t seed) : rng_(seed) {}

  void step() {
    const Oracle::Entry entry = random_entry();
    const NodeId& owner = entry.owner;
    const bool failed = liveness_.daemon_failed(owner);
    const uint64_t choice = rng_.below(100);
    if (choice < 35) {
      peers_.upsert(entry.network, "net", entry.key, owner, entry.record);
      oracle_.upsert(entry);
    } else if (choice < 80) {
      peers_.remove(entry.network, entry.key, owner);
      oracle_.remove(entry, failed);
    } else if (choice < 86) {
      const auto state = failed ? gossip::MemberState::kAlive : gossip::MemberState::kFailed;
      liveness_.on_member({owner, {}, state}, {});
    } else if (choice < 95) {
      const bool keep = rng_.below(2) == 0;
      keep ? peers_.keep(owner, {}) : peers_.stop_keeping(owner);
      oracle_.set_kept(owner, keep, failed);
    } else if (choice < 97) {
      peers_.drop_node(owner);
      std::erase_if(oracle_.entries, [&](const auto& e) { return e.hidden && e.owner == owner; });
    } else if (choice < 99) {
      peers_.drop_hidden();
      std::erase_if(oracle_.entries,
                    [&](const auto& e) { return e.hidden && !liveness_.daemon_failed(e.owner); });
    } else {
      peers_.remove_network(entry.network);
      std::erase_if(oracle_.entries, [&](const auto& e) { return e.network == entry.network; });
    }
  }

  // Returns the number of hidden endpoints.
  size_t compare() {
    oracle_.settle();
    std::vector<RemoteEndpoint> remotes;
    std::set<std::pair<NetworkId, std::string>> named;
    std::set<std::pair<NetworkId, Ip>> addresses;
    std::multiset<NodeId> hiding;
    for (const auto& [network, key, owner, record, hidden, has_name, superseded, loses] :
         oracle_.entries) {
      losers += loses ? 1 : 0;
      if (!loses) remotes.push_back({network, record.ips, record.mac, record.vtep, owner});
      if (has_name && !superseded && !loses) named.emplace(network, key);
      if (hidden) hiding.insert(owner);
      for (const Ip& ip : record.ips) addresses.emplace(network, ip);
    }
    std::ranges::sort(remotes);
    EXPECT_TRUE(peers_.remotes() == remotes);
    EXPECT_EQ(peers_.size(), oracle_.entries.size() - hiding.size());
    for (const dns::NameChange& change : names_.contents()) {
      const auto& name = std::get<dns::NameEntry>(change);
      EXPECT_EQ(named.erase({name.network, name.key}), 1U) << name.key;
    }
    EXPECT_TRUE(named.empty());
    for (uint32_t i = 0; i < kValues; ++i) {
      EXPECT_EQ(peers_.hides_endpoints_of(node(i)), hiding.contains(node(i)));
      for (const NetworkId& network : networks_) {
        EXPECT_EQ(peers_.has_address(network, address(i)),
                  addresses.contains({network, address(i)}));
      }
    }
    return hiding.size();
  }

  size_t losers = 0;

 private:
  Oracle::Entry random_entry() {
    const uint64_t key = rng_.below(kValues);
    // An endpoint is often announced again as it was.
    const auto value = [&] { return rng_.below(3) == 0 ? rng_.below(kValues) : key; };
    return {networks_.at(rng_.below(networks_.size())),
            "key" + std::to_string(key),
            node(value() % kNodes),
            {"name" + std::to_string(value()),
             {},
             {address(value()), address(value())},
             Mac::from_random(value() << 8),
             address(100),
             {value() % 2, value() % 3}}};
  }

  const std::vector<NetworkId> networks_{NetworkId("a"), NetworkId("b")};
  SeededRng rng_;
  dns::NameTable names_;
  PeerLiveness liveness_{node(kNodes)};
  Peers peers_{names_, address(101), liveness_};
  Oracle oracle_;
};

TEST(Peers, AgreesWithAScanOfAllEndpoints) {
  size_t hidden = 0;
  size_t losers = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    PeersAndOracle both(seed);
    for (int step = 0; step < 400; ++step) {
      both.step();
      hidden += both.compare();
      ASSERT_FALSE(HasFailure()) << "seed " << seed << ", step " << step;
    }
    losers += both.losers;
  }
  EXPECT_GT(losers, 4000U);
  EXPECT_GT(hidden, 4000U);
}

}  // namespace
}  // namespace shoal::worker

// A restarted daemon corrects the names of the data plane process without a gap.
#include "worker/dns/names/inherited_names.h"

#include <gtest/gtest.h>

#include <array>

namespace shoal::worker::dns {
namespace {

class InheritedNamesTest : public ::testing::Test {
 protected:
  static NameEntry entry(const std::string& key, const std::string& name, uint32_t address) {
    return {.network = NetworkId("n"), .key = key, .name = name, .ips = {Ip::v4(address)}};
  }

  // `process_` follows a new daemon's table, as it does through ResolverClient.
  void restart() {
    inherited_ = InheritedNames(process_.contents());
    daemon_ = NameTable();
    daemon_.observe([this](NameChange change) {
      std::vector<NameChange> changes;
      inherited_.follow(change, changes);
      changes.push_back(std::move(change));
      apply_all(process_, changes);
    });
  }
  static void apply_all(NameTable& table, const std::vector<NameChange>& changes) {
    for (const NameChange& change : changes) table.apply(change);
  }
  static std::vector<Ip> resolve(const NameTable& table, const std::string& name,
                                 const std::string& project = "") {
    Answer answer;
    table.lookup(std::array{NetworkId("n")}, *Name::from_text(name), true, true, 0, answer,
                 project);
    return answer.addresses;
  }

  NameTable process_;
  NameTable daemon_;
  InheritedNames inherited_;
};

TEST_F(InheritedNamesTest, AnotherHostsReplicaIsNoPredecessor) {
  NameEntry own = entry("1", "app-api-1", 1);
  own.aliases = {".per-host", "api"};
  NameEntry other = entry("2", "app-api-1", 2);
  other.aliases = {".per-host", "api", ".node.h2"};
  process_.upsert(other);
  restart();
  daemon_.upsert(own);
  EXPECT_EQ(resolve(process_, "api").size(), 2U);
}

TEST_F(InheritedNamesTest, StayUntilTheDaemonHasCaughtUp) {
  restart();
  daemon_.upsert(entry("1", "stays", 1));
  daemon_.upsert(entry("2", "ended", 2));
  daemon_.upsert(entry("3", "removed", 3));
  restart();
  daemon_.upsert(entry("1", "stays", 1));
  daemon_.remove(NetworkId("n"), "3");
  EXPECT_EQ(resolve(process_, "ended"), std::vector{Ip::v4(2)});
  EXPECT_TRUE(resolve(process_, "removed").empty());

  NameTable successor;
  apply_all(successor, inherited_.contents());
  apply_all(successor, daemon_.contents());
  EXPECT_EQ(successor.size(), 2U) << "a new process gets the inherited names too";

  apply_all(process_, inherited_.take_removals());
  EXPECT_EQ(resolve(process_, "stays"), std::vector{Ip::v4(1)});
  EXPECT_EQ(process_.size(), 1U);
}

TEST_F(InheritedNamesTest, ARecreatedEndpointReplacesItsPredecessorAtOnce) {
  restart();
  daemon_.upsert(entry("old", "db", 1));
  restart();
  daemon_.upsert(entry("new", "db", 2));
  EXPECT_EQ(resolve(process_, "db"), std::vector{Ip::v4(2)});
}

TEST_F(InheritedNamesTest, ANameEndsWhenAnotherEndpointHasItsAddress) {
  NameEntry tasks = entry("service", "web", 1);
  tasks.service = "web";
  restart();
  daemon_.upsert(entry("old", "db", 1));
  restart();
  daemon_.upsert(tasks);
  EXPECT_EQ(resolve(process_, "db"), std::vector{Ip::v4(1)}) << "a service owns no task's address";
  restart();
  daemon_.upsert(entry("new", "cache", 1));
  EXPECT_TRUE(resolve(process_, "db").empty());
  EXPECT_EQ(resolve(process_, "web"), std::vector{Ip::v4(1)});
}

TEST_F(InheritedNamesTest, IncludeReservations) {
  restart();
  daemon_.upsert(entry("1", "db", 1));
  daemon_.reserve("shop", "stopped", {{"n", {"db"}}});
  restart();
  daemon_.upsert(entry("1", "db", 1));
  EXPECT_TRUE(resolve(process_, "db", "shop").empty());
  apply_all(process_, inherited_.take_removals());
  EXPECT_EQ(resolve(process_, "db", "shop"), std::vector{Ip::v4(1)});
}

TEST(InheritedNames, OnlyTheNamesOfAwaitedOrUnknownNodesStay) {
  const NetworkId network("net");
  InheritedNames names(
      {NameEntry{.network = network, .key = "a", .aliases = {owner_tag(NodeId("down"))}},
       NameEntry{.network = network, .key = "b", .aliases = {"db", owner_tag(NodeId("up"))}},
       NameEntry{.network = network, .key = "c"}});
  const std::vector<NameChange> removals = names.take_removals({NodeId("down")});
  ASSERT_EQ(removals.size(), 1U);
  EXPECT_EQ(std::get<RemovedName>(removals[0]).key, "b");
  EXPECT_EQ(names.take_removals().size(), 2U);
}

}  // namespace
}  // namespace shoal::worker::dns

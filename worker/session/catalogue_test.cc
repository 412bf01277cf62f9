#include "worker/session/catalogue.h"

#include <gtest/gtest.h>

#include "tests/fakes/counted_work.h"

namespace shoal::worker {
namespace {

// The IDs of these networks differ only in their last character.
manager::Network network(char last, const std::string& name) {
  manager::Network made;
  made.id = NetworkId(std::string(kIdLength - 1, 'a') + last);
  made.spec.name = name;
  return made;
}

TEST(Catalogue, AddsReplacesAndRemoves) {
  Catalogue catalogue;
  Assignments all;
  all.complete = true;
  all.networks = {network('1', "one"), network('2', "two")};
  catalogue.apply(all);
  Assignments change;
  change.networks = {network('2', "zwei")};
  change.removed_networks = {network('1', "one").id};
  catalogue.apply(change);
  EXPECT_FALSE(catalogue.find_network("one").ok());
  EXPECT_FALSE(catalogue.find_network("two").ok());
  EXPECT_EQ(catalogue.find_network("zwei")->id, network('2', "").id);
  EXPECT_EQ(catalogue.content().networks.size(), 1U);
  all.networks.clear();
  catalogue.apply(all);
  EXPECT_TRUE(catalogue.networks().empty());
  EXPECT_FALSE(catalogue.find_network("zwei").ok());
}

TEST(Catalogue, KnowsWhetherAnyNetworkIsEncrypted) {
  const manager::Network clear = network('1', "one");
  manager::Network sealed = network('2', "two");
  sealed.spec.options["encrypted"] = "";
  Catalogue catalogue;
  const auto after = [&](bool complete, std::vector<manager::Network> networks,
                         std::vector<NetworkId> removed = {}) {
    Assignments update;
    update.complete = complete;
    update.networks = std::move(networks);
    update.removed_networks = std::move(removed);
    catalogue.apply(update);
    return catalogue.has_encrypted_network();
  };
  EXPECT_FALSE(after(true, {clear}));
  EXPECT_TRUE(after(false, {sealed}));
  EXPECT_TRUE(after(false, {}, {clear.id}));
  EXPECT_FALSE(after(false, {}, {sealed.id}));
  EXPECT_TRUE(after(true, {clear, sealed}));
  EXPECT_FALSE(after(false, {network('2', "two")}));
  EXPECT_TRUE(after(false, {sealed}));
  EXPECT_FALSE(after(true, {clear}));
}

TEST(Catalogue, FindsByNameIdAndUniquePrefix) {
  Catalogue catalogue;
  Assignments all;
  all.complete = true;
  all.networks = {network('1', "one"), network('2', "two")};
  catalogue.apply(all);
  EXPECT_EQ(catalogue.find_network(network('1', "").id.str())->spec.name, "one");
  EXPECT_EQ(catalogue.find_network("aa").error().code, ErrorClass::kInvalidArgument);
  EXPECT_EQ(catalogue.find_network("zz").error().code, ErrorClass::kNotFound);
  all.networks = {network('1', "one")};
  catalogue.apply(all);
  EXPECT_EQ(catalogue.find_network("aa")->spec.name, "one");
}

TEST(Catalogue, ALookupCostsAboutTheSameWithAHundredTimesTheNetworks) {
  SHOAL_RUN_COUNTED();
  const auto cost_with = [](size_t count) {
    Assignments all;
    for (size_t i = 0; i < count; ++i) {
      manager::Network& added = all.networks.emplace_back();
      added.spec.name = "net" + std::to_string(i);
      added.id = NetworkId(added.spec.name + std::string(kIdLength - added.spec.name.size(), 'x'));
    }
    Catalogue catalogue;
    catalogue.apply(all);
    return count_instructions([&catalogue] { EXPECT_FALSE(catalogue.find_network("new").ok()); });
  };
  const uint64_t few = cost_with(20);
  EXPECT_LE(cost_with(2000), 2 * few);
}

}  // namespace
}  // namespace shoal::worker

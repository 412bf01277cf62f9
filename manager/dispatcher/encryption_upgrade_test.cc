#include "manager/dispatcher/encryption_upgrade.h"

#include <gtest/gtest.h>

#include "manager/store/store_fixture.h"
#include "model/cluster_version.h"

namespace shoal::manager {
namespace {

// StoreTest's cluster is one that 0.6.0 has stored: it has no version, and nobody has chosen.
class EncryptionUpgradeTest : public StoreTest {
 protected:
  void raise_version() {
    for (const char* name : {"h1", "h2", "h3"}) {
      NodeDescription description = store_.node(id_of<NodeId>(name))->description;
      description.state_version = state_version();
      EXPECT_EQ(refusal(UpdateNode{.id = id_of<NodeId>(name), .description = description}), "");
    }
    EXPECT_EQ(refusal(RaiseClusterVersion{state_version()}), "");
  }
  void choose(std::optional<bool> encrypt) {
    SetClusterSettings op;
    op.settings.encrypt_by_default = encrypt;
    EXPECT_EQ(refusal(op), "");
  }
  // Runs the next check, and returns its command.
  std::optional<SetClusterSettings> check(const Reach& reach) {
    time_ = upgrade_.next_deadline();
    const std::optional<uint64_t> number = upgrade_.take_check(time_);
    EXPECT_EQ(upgrade_.next_deadline(), Instant::max());
    upgrade_.checked(number.value_or(0), reach, time_);
    return upgrade_.take_command();
  }

  EncryptionUpgrade upgrade_{store_};
  Instant time_;
};

TEST_F(EncryptionUpgradeTest, WaitsForTheVersionAndThenForThePort) {
  EXPECT_EQ(upgrade_.waits_for(), "all nodes run 0.7.0 and reach each other on 7947/udp");
  EXPECT_FALSE(upgrade_.take_check(time_).has_value());
  raise_version();
  Reach reach;
  reach.blocked.emplace_back(id_of<NodeId>("h1"), id_of<NodeId>("h2"));
  reach.silent.push_back(id_of<NodeId>("h3"));
  for (int round = 0; round < 100; ++round) EXPECT_FALSE(check(reach).has_value());
  EXPECT_EQ(upgrade_.waits_for(),
            "all nodes reach each other on 7947/udp (h1 cannot reach h2, h3 does not answer)");
  EXPECT_EQ(upgrade_.next_deadline(),
            time_ + EncryptionUpgrade::kMaxPause + (3 * EncryptionUpgrade::kPausePerNode));

  EXPECT_TRUE(check(Reach()).has_value());  // This command is lost.
  EXPECT_FALSE(upgrade_.take_command().has_value());
  EXPECT_EQ(refusal(check(Reach()).value_or(SetClusterSettings())), "");
  EXPECT_TRUE(store_.cluster()->encrypt_by_default);
  EXPECT_EQ(upgrade_.waits_for(), "");
  EXPECT_EQ(upgrade_.next_deadline(), Instant::max());
}

TEST_F(EncryptionUpgradeTest, AnOperatorsChoiceWinsAndOutlastsOtherSettings) {
  raise_version();
  const SetClusterSettings late = check(Reach()).value_or(SetClusterSettings());
  choose(false);
  EXPECT_NE(refusal(late), "");
  choose(std::nullopt);
  EXPECT_FALSE(store_.cluster()->encrypt_by_default);
  EXPECT_EQ(upgrade_.waits_for(), "");
  EXPECT_EQ(upgrade_.next_deadline(), Instant::max());
  choose(true);
  choose(std::nullopt);
  EXPECT_TRUE(store_.cluster()->encrypt_by_default);
}

TEST_F(EncryptionUpgradeTest, ACheckOfAnEarlierTermDoesNotCount) {
  raise_version();
  const uint64_t earlier = upgrade_.take_check(time_).value_or(0);
  upgrade_.clear();
  upgrade_.checked(earlier, Reach(), time_);
  EXPECT_FALSE(upgrade_.take_command().has_value());
  EXPECT_TRUE(upgrade_.take_check(time_).has_value());
}

}  // namespace
}  // namespace shoal::manager

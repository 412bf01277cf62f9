#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manager/control/commands.h"
#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

class Promotion : public StoreTest {
 protected:
  void set_version(const std::string& name, uint32_t version) {
    UpdateNode op;
    op.id = id_of<NodeId>(name);
    op.description = store_.node(op.id)->description;
    op.description->state_version = version;
    ASSERT_TRUE(run(op).answer.ok());
  }
  Result<Command> change(const std::string& name, const NodeChange& what) {
    return update_node(store_, name, id_of<NodeId>("h1"), what, {now_, rng_});
  }
  Result<Command> join(Role role, uint32_t version) {
    Node node = test_node("h4", role);
    node.description.state_version = version;
    return create_node(store_, node, {now_, rng_});
  }

  const uint32_t older_ = state_version() - 1;
  SeededRng rng_{1};
};

TEST_F(Promotion, ANodeThatIsOlderThanAllManagersMustBeUpgradedFirst) {
  set_version("h1", state_version());
  set_version("h2", older_);
  const Result<Command> refused = change("h2", {.role = Role::kManager});
  ASSERT_FALSE(refused.ok());
  EXPECT_THAT(refused.error().message, testing::HasSubstr("node h2 runs an older shoald"));
  EXPECT_FALSE(join(Role::kManager, older_).ok());

  set_version("h2", state_version());
  EXPECT_TRUE(change("h2", {.role = Role::kManager}).ok());
  EXPECT_TRUE(join(Role::kManager, state_version()).ok());
}

TEST_F(Promotion, AnOlderNodeCanStillBeAWorker) {
  set_version("h1", state_version());
  set_version("h2", older_);
  EXPECT_TRUE(change("h2", {.availability = Availability::kDrain}).ok());
  EXPECT_TRUE(join(Role::kWorker, older_).ok());
}

TEST_F(Promotion, AnOlderNodeCanJoinAManagerOfItsOwnVersion) {
  set_version("h1", older_);
  set_version("h2", older_);
  EXPECT_TRUE(change("h2", {.role = Role::kManager}).ok());
  EXPECT_TRUE(join(Role::kManager, older_).ok());
}

}  // namespace
}  // namespace shoal::manager::control

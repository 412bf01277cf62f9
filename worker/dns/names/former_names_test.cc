#include "worker/dns/names/former_names.h"

#include <gtest/gtest.h>

#include <array>

#include "worker/dns/names/client_zone.h"

namespace shoal::worker::dns {
namespace {

class FormerNamesTest : public ::testing::Test {
 protected:
  FormerNamesTest() { start(); }

  void start() {
    table_ = NameTable();
    table_.observe([this](const NameChange& change) {
      former_.follow(change, now_);
      apply();
    });
    apply();
    put("live", "live-db-1", {"db"});
  }
  void apply() {
    for (const ReservedNames& each : former_.take_effects()) {
      table_.reserve(each.project, each.holder, each.names);
    }
  }
  void put(const std::string& project, const std::string& name, std::vector<std::string> aliases,
           bool is_service = false) {
    table_.upsert({.network = network_,
                   .network_name = "proxy",
                   .key = name,
                   .name = name,
                   .aliases = std::move(aliases),
                   .ips = {Ip::v4(project == "live" ? 1U : 2U)},
                   .project = project,
                   .service = is_service ? name : ""});
  }
  void pass_grace() {
    now_ = now_ + FormerNames::kGrace;
    former_.tick(now_);
    apply();
  }
  bool reaches_live() const {
    Answer answer;
    table_.lookup(std::array{network_}, *Name::from_text("db"), true, true, 0, answer, "test");
    return answer.addresses == std::vector{Ip::v4(1U)};
  }

  const NetworkId network_{"n"};
  Instant now_{};
  FormerNames former_;
  NameTable table_;
};

TEST_F(FormerNamesTest, AContainersNameLastsUntilItsProjectIsGone) {
  put("test", "test-app-1", {"app"});
  EXPECT_TRUE(reaches_live());
  put("test", "test-db-1", {"db", "0123456789ab", ".project.test"});
  table_.remove(network_, "test-db-1");
  pass_grace();
  EXPECT_FALSE(reaches_live());
  EXPECT_EQ(former_.stored(), "1\nlive n db\ntest n app\ntest n db\n");

  table_.reserve("test", "stopped-app", {{"n", {"app"}}});
  table_.remove(network_, "test-app-1");
  EXPECT_FALSE(reaches_live());
  table_.reserve("test", "stopped-app", {});
  EXPECT_TRUE(reaches_live());
}

TEST_F(FormerNamesTest, RestoredNamesStayOnlyForProjectsThatAreFoundAgain) {
  former_ = FormerNames();
  former_.restore("1\ngone n db\ntest n db\n");
  start();
  EXPECT_FALSE(reaches_live());
  put("test", "test-app-1", {});
  former_.finish_restoring();
  apply();
  EXPECT_FALSE(reaches_live());
  EXPECT_TRUE(former_.take_changed());
  EXPECT_EQ(former_.stored(), "1\nlive n db\ntest n db\n");
}

TEST_F(FormerNamesTest, AServicesNameLastsUntilADeploymentDropsItsTag) {
  put("test", "test_db", {"db"}, true);
  table_.remove(network_, "test_db");
  EXPECT_FALSE(reaches_live()) << "the tag may arrive later";
  put("test", "test_app", {"app", ".reserved.db"}, true);
  pass_grace();
  EXPECT_FALSE(reaches_live());
  put("test", "test_app", {"app"}, true);
  EXPECT_FALSE(reaches_live()) << "the deployment may still create it";
  pass_grace();
  EXPECT_TRUE(reaches_live());
  EXPECT_EQ(former_.next_deadline(), Instant::max());
}

TEST_F(FormerNamesTest, ClientsGetNoTags) {
  put("test", "app", {".reserved.db"}, true);
  EXPECT_EQ(client_records(table_, network_), "0.0.0.2 app\n0.0.0.1 db\n0.0.0.1 live-db-1\n");
}

}  // namespace
}  // namespace shoal::worker::dns

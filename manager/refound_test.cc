// A manager that goes on alone: after the others were lost, or from a backup.
#include <atomic>

#include "manager/backup/backup.h"
#include "manager/manager_test_fixture.h"
#include "manager/recovery/salvage.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "manager/tables/state_machine.h"
#include "manager/wire/store_wire.h"
#include "raft/storage/store.h"

namespace shoal::manager {
namespace {

using test::eventually;
using test::Host;
using ::testing::HasSubstr;

class RefoundTest : public test::ManagerTest {};

TEST_F(RefoundTest, ASurvivorGoesOnAloneAndTheOthersAreTold) {
  Host& a = *hosts_[0];
  Host& b = add_manager("b", a);
  Host& c = add_manager("c", a);
  ASSERT_TRUE(create_network(a, "web").ok());
  ASSERT_TRUE(eventually([&] { return b.status().applied_index == a.status().applied_index; }));
  const auto before = b.status().members.size();
  EXPECT_EQ(before, 3U);
  const auto may_go_on_alone = [&] {
    return b.wait_for([&](Manager::Done done) { b.manager->require_no_quorum(std::move(done)); });
  };
  const Status healthy = may_go_on_alone();
  ASSERT_FALSE(healthy.ok());
  EXPECT_EQ(healthy.error().code, ErrorClass::kConflict);
  EXPECT_THAT(healthy.error().message, HasSubstr("still have a quorum (3 voters)"));
  a.stop();
  c.stop();
  ASSERT_TRUE(eventually([&] { return b.status().no_quorum.has_value(); }));
  EXPECT_THAT(b.status().no_quorum.value_or(HealthWarning()).cause,
              HasSubstr("2 of 3 are unreachable"));
  const grpc::Status refused = create_network(b, "lost");
  EXPECT_EQ(refused.error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_THAT(refused.error_message(), HasSubstr("--force-new-cluster"));
  EXPECT_TRUE(may_go_on_alone().ok());

  const auto manager_secret = [&] {
    return b.strand->call([&] { return b.manager->store().cluster()->manager_secret; });
  };
  const std::string secret = manager_secret();
  b.stop();
  b.open();
  const Status alone =
      b.wait_for([&](Manager::Done done) { b.manager->refound(std::nullopt, std::move(done)); });
  ASSERT_TRUE(alone.ok()) << alone.error().message;
  EXPECT_TRUE(b.status().is_leader);
  EXPECT_EQ(b.status().members.size(), 1U);
  EXPECT_TRUE(create_network(b, "later").ok());
  EXPECT_EQ(manager_secret(), secret);
  EXPECT_EQ(create_network(b, "web").error_code(), grpc::StatusCode::ALREADY_EXISTS);

  // It is that way after a restart too.
  b.stop();
  b.open();
  ASSERT_TRUE(b.strand->call([&] { return b.manager->resume(); }).ok());
  ASSERT_TRUE(eventually([&] { return b.status().is_leader; }));
  EXPECT_EQ(b.status().members.size(), 1U);

  // Both others come back, a majority of the group they knew.
  std::atomic<int> told = 0;
  for (Host* former : {&a, &c}) {
    former->open();
    const Status resumed = former->strand->call([&] {
      former->manager->on_removed([&told] { ++told; });
      return former->manager->resume();
    });
    ASSERT_TRUE(resumed.ok()) << resumed.error().message;
  }
  EXPECT_TRUE(eventually([&] { return told == 2; }));
}

TEST_F(RefoundTest, AKeyReplacementResumesAfterEachStep) {
  Host& a = *hosts_[0];
  const std::string state = a.dir + "/manager";
  const std::string unlock_key(kUnlockKeySize, 'k');
  const auto stored_key = [&] { return DataKey::load(key_path(state), unlock_key); };
  const auto resume = [&] {
    a.open(unlock_key);
    return a.strand->call([&] { return a.manager->resume(); }).ok() &&
           eventually([&] { return a.status().is_leader; });
  };
  Strand unused;
  const auto open_log = [&](const crypto::StoreKeys& keys) {
    return raft::RocksLogStore::open(raft_path(state), keys, unused).value();
  };
  const auto open_tables = [&](const crypto::StoreKeys& keys) {
    return StateMachine::open(Tables::open(tables_path(state), keys).value());
  };
  uint64_t version = 1'000'000;  // The cluster object is older, so it does not unseal the key.
  for (const std::string rewritten : {"nothing", "log", "tables", "log-and-tables"}) {
    SCOPED_TRACE(rewritten);
    ASSERT_TRUE(create_network(a, rewritten).ok());
    a.stop();
    DataKey key = stored_key().value();
    ASSERT_TRUE(key.follow("", ++version).ok());
    ASSERT_TRUE(key.follow(unlock_key, ++version).ok());
    const crypto::StoreKeys log_keys = key.for_store(kRaftKey);
    const crypto::StoreKeys table_keys = key.for_store(kTablesKey);
    if (rewritten.contains("log")) {
      ASSERT_TRUE(open_log(log_keys)->reseal(log_keys).get().ok());
    }
    if (rewritten.contains("tables")) {
      ASSERT_TRUE(open_tables(table_keys).value()->reseal(table_keys).get().ok());
    }
    EXPECT_TRUE(salvage_backup(state, unlock_key, rng_).ok());

    ASSERT_TRUE(resume());
    ASSERT_TRUE(create_network(a, rewritten + "-later").ok());
    ASSERT_TRUE(eventually([&] {
      const Result<DataKey> now = stored_key();
      return now.ok() && !now->is_replacing();
    }));
    a.stop();
    EXPECT_TRUE(open_log(log_keys.current)->load().ok());
    EXPECT_TRUE(open_tables(table_keys.current).ok());
    ASSERT_TRUE(resume());
    for (const std::string& name : {rewritten, rewritten + "-later"}) {
      EXPECT_EQ(create_network(a, name).error_code(), grpc::StatusCode::ALREADY_EXISTS);
    }
  }
}

TEST_F(RefoundTest, SupersededCopiesFollowTheUnlockKey) {
  Host& a = *hosts_[0];
  const std::string state = a.dir + "/manager";
  ASSERT_TRUE(create_network(a, "web").ok());
  a.stop();
  const std::string whole = keep_superseded(state, Superseded::kForced, clock_.wall()).value();
  const std::string damaged = keep_superseded(state, Superseded::kForced, clock_.wall()).value();
  std::filesystem::remove(raft_path(damaged) + "/CURRENT");
  a.open();
  ASSERT_TRUE(a.strand->call([&] { return a.manager->resume(); }).ok());
  ASSERT_TRUE(eventually([&] { return a.status().is_leader; }));
  const auto unlock_key = [&] { return a.strand->call([&] { return a.manager->unlock_key(); }); };

  grpc::ClientContext locking;
  test::set_deadline(locking);
  shoal::control::UpdateClusterRequest update;
  update.add_fields("autolock");
  update.set_autolock(true);
  shoal::control::UpdateClusterResponse updated;
  ASSERT_TRUE(a.stub->UpdateCluster(&locking, update, &updated).ok());
  const std::string first = unlock_key();
  ASSERT_TRUE(lock_superseded(state, first).ok());
  EXPECT_FALSE(DataKey::load(key_path(whole), first).value().is_replacing());
  EXPECT_TRUE(DataKey::load(key_path(damaged), first).value().is_replacing());
  EXPECT_FALSE(std::filesystem::exists(raft_path(damaged) + "/CURRENT")) << "it stays as it was";

  grpc::ClientContext rotating;
  test::set_deadline(rotating);
  shoal::control::GetUnlockKeyRequest rotate;
  rotate.set_rotate(true);
  shoal::control::GetUnlockKeyResponse rotated;
  ASSERT_TRUE(a.stub->GetUnlockKey(&rotating, rotate, &rotated).ok());
  const std::string second = unlock_key();
  for (const std::string& copy : {whole, damaged}) {
    EXPECT_FALSE(DataKey::load(key_path(copy), first).ok());
    EXPECT_TRUE(DataKey::load(key_path(copy), second).ok());
  }
  EXPECT_TRUE(salvage_backup(whole, second, rng_).ok());
}

// The damage is that of a disk that loses the end of each file.
TEST_F(RefoundTest, EitherDatabaseIsEnoughToSalvageTheState) {
  Host& a = *hosts_[0];
  ASSERT_TRUE(create_network(a, "web").ok());
  a.stop();
  for (const std::string damaged : {"raft", "tables", "data_key"}) {
    const std::string copy = a.dir + "/without-" + damaged;
    std::filesystem::copy(a.dir + "/manager", copy, std::filesystem::copy_options::recursive);
    for (const auto& file : std::filesystem::recursive_directory_iterator(copy)) {
      if (!file.is_regular_file() || !file.path().string().starts_with(copy + "/" + damaged))
        continue;
      std::filesystem::resize_file(file.path(), file.file_size() / 2);
    }
    const Result<std::string> file = salvage_backup(copy, "", rng_);
    if (damaged == "data_key") {
      ASSERT_FALSE(file.ok());
      EXPECT_EQ(file.error().code, ErrorClass::kDataLoss);
      continue;
    }
    ASSERT_TRUE(file.ok()) << damaged << ": " << file.error().message;
    EXPECT_EQ(decode_backup(*file, "").value().header.networks, 1U) << damaged;
  }
}

TEST_F(RefoundTest, ABackupIsTheWholeStateAndBecomesAClusterOfItsOwn) {
  Host& a = *hosts_[0];
  ASSERT_TRUE(create_network(a, "web").ok());
  std::promise<Result<Manager::Copy>> promise;
  a.strand->post(
      [&] { a.manager->backup([&](auto copy) { promise.set_value(std::move(copy)); }); });
  const auto copy = promise.get_future().get();
  ASSERT_TRUE(copy.ok()) << copy.error().message;
  EXPECT_EQ(copy->notice, "");
  EXPECT_FALSE(copy->locked);
  const auto backup = decode_backup(copy->file, "");
  ASSERT_TRUE(backup.ok()) << backup.error().message;
  EXPECT_EQ(backup->header.networks, 1U);
  Restoration restoration{wire::decode_snapshot(backup->state).value(), backup->header.index,
                          backup->header.term, Node{}, true};
  Host& other = add_host("other");
  std::array<uint8_t, 16> random;
  rng_.fill(random);
  other.id = restoration.self.id = NodeId::from_random(random);
  other.cluster = a.cluster;
  const auto request = make_signing_request().value();
  other.write_identity(
      *sign_node_certificate(root_, request.csr, {other.id, other.cluster, Role::kManager},
                             std::chrono::hours(1), clock_.wall()),
      request.private_key, root_.certificate);
  const auto cluster_on = [](Host& host) {
    return host.strand->call([&host] { return Cluster(*host.manager->store().cluster()); });
  };
  const Cluster before = cluster_on(a);
  a.stop();
  other.open();
  const Status restored = other.wait_for(
      [&](Manager::Done done) { other.manager->refound(restoration, std::move(done)); });
  ASSERT_TRUE(restored.ok()) << restored.error().message;
  EXPECT_EQ(cluster_on(other).restored_generation, cluster_on(other).generation);
  EXPECT_NE(cluster_on(other).worker_secret, before.worker_secret);
  EXPECT_NE(cluster_on(other).manager_secret, before.manager_secret);
  EXPECT_EQ(create_network(other, "web").error_code(), grpc::StatusCode::ALREADY_EXISTS);
  EXPECT_TRUE(create_network(other, "later").ok());
}

}  // namespace
}  // namespace shoal::manager

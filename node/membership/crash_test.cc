// Runs every operation of the membership core with a fault at every step, and then seeded sequences
// of operations with random faults.
#include <gtest/gtest.h>

#include <memory>

#include "node/membership/recovery.h"
#include "node/membership/role_change.h"
#include "tests/fakes/membership_host.h"
#include "tests/property/seeds.h"

namespace shoal::node::membership {
namespace {

Identity new_identity(World& world, Role role) {
  world.wanted = role;
  world.damaged_state = world.other_host = world.lost_member = world.rotated = false;
  Identity identity;
  identity.node = NodeId("node");
  identity.cluster = ClusterId("cluster");
  identity.advertise = world.host_port();
  identity.role = role;
  const Renewed issued = world.issue();
  identity.certificate = issued.certificate;
  identity.worker_certificate = issued.worker_certificate;
  return identity;
}

Result<Founding> plan_founding(Host& host) {
  host.world.others = false;
  return Founding{new_identity(host.world, Role::kManager),
                  [&host] { return host.daemon().create_state(); }};
}

template <typename T>
Status answer_of(const Result<T>& result) {
  return result ? ok_status() : Status(result.error());
}

Status init(Host& host) {
  return answer_of(host.member().init([&] { return plan_founding(host); }));
}

Status join_as(Host& host, Role role) {
  const auto certify = [&](Identity& identity) -> Status {
    if (host.world.step("request_certificate", true)) return unavailable("no manager answers");
    host.world.others = true;
    identity = new_identity(host.world, role);
    return ok_status();
  };
  return answer_of(host.member().join([&] { return Joining{{}, certify}; }));
}
Status join_worker(Host& host) { return join_as(host, Role::kWorker); }
Status join_manager(Host& host) { return join_as(host, Role::kManager); }
Status leave(Host& host) { return host.member().leave(false); }
Status force_leave(Host& host) { return host.member().leave(true); }
Status restart(Host& host) { return host.restart(); }

Status force_at(Host& host, const std::string& advertise) {
  if (host.daemon().manager_open || host.world.other_host) host.daemon().may_be_clone = false;
  return answer_of(force_new_cluster(host.member(), {advertise}));
}
Status force(Host& host) { return force_at(host, ""); }
Status force_on_ipv6(Host& host) { return force_at(host, "fd00::1"); }

Status restore_backup(Host& host) {
  return answer_of(restore(
      host.member(), {}, [&] { return host.daemon().salvage("backup", ""); },
      [&](const manager::Cluster&, const Snapshot&) { return plan_founding(host); }));
}

Status promote(Host& host) {
  host.set_wanted(Role::kManager);
  return ok_status();
}
Status demote(Host& host) {
  host.set_wanted(Role::kWorker);
  return ok_status();
}

// The keeper renews the certificate before the session has reported the node's new role.
Status renew_as(Host& host, Role role) {
  if (!host.member().active()) return conflict("no cluster");
  if (host.world.others) host.world.wanted = role;
  if (host.world.wanted == Role::kWorker && host.world.state) host.world.state->removed = true;
  if (host.world.wanted == Role::kWorker) host.world.lost_member = false;
  const Identity from = host.member().self();
  return accept_renewal(host.member(), from, host.world.issue(from.has_manager_certificate()));
}
Status renew_as_manager(Host& host) { return renew_as(host, Role::kManager); }
Status renew_as_worker(Host& host) { return renew_as(host, Role::kWorker); }

Status enable_autolock(Host& host) {
  host.world.autolock = true;
  if (host.world.state) host.world.state->locked = true;
  return ok_status();
}
Status lose_quorum(Host& host) {
  if (host.world.state) host.world.others = false;
  return ok_status();
}
// Another manager forces a new cluster without this one.
Status supersede(Host& host) {
  if (!host.world.identity) return conflict("no cluster");
  ++host.world.generation;
  host.world.others = true;
  return demote(host);
}
// The operator runs `shoal-state reset-manager` on a damaged state.
Status reset_manager(Host& host) {
  host.world.damaged_state |= host.world.state.has_value();
  host.world.open_copies |= host.world.state && !host.world.state->locked;
  host.world.lost_member = host.world.in_raft();
  host.world.state.reset();
  return host.restart();
}
// The other managers replace the root CA while this one is locked.
Status miss_rotation(Host& host) {
  Status started = host.restart();
  host.world.rotated = host.world.others && host.member().locked() && host.world.state &&
                       host.member().self().is_protected();
  return started;
}
Status move_address(Host& host) {
  ++host.world.address;
  host.member().tick();
  return ok_status();
}
Status copy_to_other_host(Host& host) {
  host.world.other_host = host.world.identity.has_value();
  return host.restart();
}
Status suspect_clone(Host& host) {
  if (!host.member().active()) return conflict("no cluster");
  host.daemon().may_be_clone = true;
  host.member().on_standing(false, false);
  return ok_status();
}

enum class Outcome { kOutside, kWorker, kManager, kOnlyManager };

Outcome outcome_of(const World& world) {
  if (!world.identity) return Outcome::kOutside;
  if (!world.identity->is_manager()) return Outcome::kWorker;
  return world.state && world.state->alone ? Outcome::kOnlyManager : Outcome::kManager;
}

struct Scenario {
  const char* name;
  std::vector<Host::Operation> setup;
  Host::Operation operation;
  Outcome outcome;
  // A crash in the rollback may leave this instead. The node has then left raft, which the managers
  // take as a demotion, but it still has its identity.
  std::optional<Outcome> after_two_faults;
};

const std::vector<Scenario>& scenarios() {
  using enum Outcome;
  static const std::vector<Scenario> all{
      {"init", {}, init, kOnlyManager},
      {"restore", {}, restore_backup, kOnlyManager},
      {"join as a worker", {}, join_worker, kWorker},
      {"join as a manager", {}, join_manager, kManager, kWorker},
      {"leave", {join_worker}, leave, kOutside},
      {"leave as one of several managers", {join_manager}, force_leave, kOutside},
      {"leave as the only manager", {init}, force_leave, kOutside},
      {"leave with autolock", {init, enable_autolock}, force_leave, kOutside},
      {"restart and unlock", {join_manager, enable_autolock}, restart, kManager},
      {"turn autolock on", {join_manager, reset_manager}, enable_autolock, kManager},
      {"unlock after a CA rotation", {join_manager, enable_autolock}, miss_rotation, kManager},
      {"unlock without state", {join_manager, enable_autolock}, reset_manager, kManager},
      {"promote with autolock", {enable_autolock, join_worker}, promote, kManager},
      {"recover locked state", {enable_autolock, init, reset_manager}, force, kOnlyManager},
      {"promote", {join_worker}, promote, kManager},
      {"demote", {join_manager}, demote, kWorker},
      {"demote with autolock", {join_manager, enable_autolock}, demote, kWorker},
      {"promote by a renewal", {join_worker}, renew_as_manager, kManager},
      {"demote by a renewal", {join_manager}, renew_as_worker, kWorker},
      {"yield to a newer cluster", {init}, supersede, kWorker},
      {"force a new cluster", {join_manager, enable_autolock, lose_quorum}, force, kOnlyManager},
      {"force a new cluster on IPv6", {join_manager, lose_quorum}, force_on_ipv6, kOnlyManager},
      {"recover damaged state", {init, reset_manager}, force, kOnlyManager},
      {"restore in place", {init, reset_manager}, restore_backup, kOnlyManager},
      {"rejoin raft without state", {join_manager}, reset_manager, kManager},
      {"move", {join_manager, enable_autolock}, move_address, kManager},
      {"start on another host", {join_manager}, copy_to_other_host, kManager},
      {"hold a suspected clone", {join_manager}, suspect_clone, kManager},
  };
  return all;
}

// Returns the number of steps that the operation and its recovery took.
size_t run_scenario(const Scenario& scenario, const Faults& faults) {
  Host host;
  try {
    for (const Host::Operation& each : scenario.setup) require(host.run(each).ok(), "setup works");
    const Outcome before = outcome_of(host.world);
    const Status answer = host.run(scenario.operation, faults);
    const size_t steps = host.steps();
    const bool demoted =
        !answer && faults.size() > 1 && outcome_of(host.world) == scenario.after_two_faults;
    if (!host.disturbed && !demoted && outcome_of(host.world) != scenario.outcome) {
      require(!answer, "an operation that succeeded has its effect");
      require(outcome_of(host.world) == before, "an operation happens wholly or not at all");
      require(host.run(scenario.operation).ok(), "a second attempt succeeds");
      require(outcome_of(host.world) == scenario.outcome, "a second attempt has its effect");
    }
    // The same daemon must still be able to begin again, whatever the operation left in memory.
    if (host.world.identity) require(host.run(force_leave).ok(), "a node can always leave");
    require(host.run(join_worker).ok() && host.run(promote).ok(), "a host can join again");
    return steps;
  } catch (const Broken& broken) {
    ADD_FAILURE() << scenario.name << " broke the rule: " << broken.what() << host.trace();
    return 0;
  }
}

TEST(MembershipCrash, EveryOperationSurvivesEachFaultAtEachStep) {
  for (const Scenario& scenario : scenarios()) {
    const size_t steps = run_scenario(scenario, {});
    EXPECT_GT(steps, 0U) << scenario.name;
    for (const Fault fault : kFaults) {
      for (size_t step = 0; step < steps; ++step) {
        if (run_scenario(scenario, {{step, fault}}) == 0) break;
      }
    }
  }
}

// The second fault falls into the rollback or the recovery that the first one causes.
TEST(MembershipCrash, EveryRollbackAndRecoverySurvivesACrashAtEachStep) {
  for (const Scenario& scenario : scenarios()) {
    const size_t steps = run_scenario(scenario, {});
    for (const Fault fault : kFaults) {
      for (size_t first = 0; first < steps; ++first) {
        const size_t more = run_scenario(scenario, {{first, fault}});
        for (size_t second = first + 1; second < more; ++second) {
          run_scenario(scenario, {{first, fault}, {second, Fault::kCrash}});
          if (HasFailure()) return;
        }
      }
    }
  }
}

TEST(MembershipCrash, RandomOperationsSurviveRandomFaults) {
  std::vector<Host::Operation> operations{enable_autolock, lose_quorum};
  for (const Scenario& scenario : scenarios()) operations.push_back(scenario.operation);
  const Seeds range = seeds(2000);
  for (uint64_t seed = range.first; seed < range.last; ++seed) {
    SeededRng rng(seed);
    Host host;
    try {
      for (int count = 0; count < 30; ++count) {
        Faults faults;
        for (uint64_t left = rng.below(4); left > 0; --left) {
          const Fault fault = kFaults.at(rng.below(kFaults.size()));
          faults[rng.below(30)] = fault;
        }
        (void)host.run(operations[rng.below(operations.size())], faults);
      }
    } catch (const Broken& broken) {
      FAIL() << "SHOAL_SEED=" << seed << " broke the rule: " << broken.what() << host.trace();
    }
  }
}

TEST(MembershipCrash, AManagerThatMissedItsDemotionJoinsRaftAgain) {
  for (const Fault fault : {Fault::kCrash, Fault::kFail}) {
    for (size_t step = 0; step < 30; ++step) {
      Host host;
      ASSERT_TRUE(host.run(join_manager).ok());
      host.world.state->removed = host.world.state->unaware = true;
      (void)host.run(restart, {{step, fault}});
      EXPECT_FALSE(host.world.state->removed) << host.trace();
    }
  }
}

// Returns a host whose manager is locked, and whose operator has no key.
std::unique_ptr<Host> locked_host(const Host::Operation& enter) {
  auto host = std::make_unique<Host>();
  EXPECT_TRUE(host->run(enter).ok() && host->run(enable_autolock).ok());
  host->has_key = false;
  EXPECT_TRUE(host->run(restart).ok());
  return host;
}

TEST(MembershipCrash, NeitherAResetNorARenewalUnlocksAManager) {
  const std::unique_ptr<Host> host = locked_host(join_manager);
  for (const auto each : {renew_as_manager, reset_manager, renew_as_manager, restart}) {
    EXPECT_TRUE(host->run(each).ok());
    EXPECT_TRUE(host->member().locked() && !host->daemon().manager_open) << host->trace();
    EXPECT_TRUE(host->daemon().live_certificate.starts_with("worker")) << host->trace();
  }
}

TEST(MembershipCrash, APromotionReplacesTheUnlockKeyEvenIfTheNodeMissedItsDemotion) {
  for (const bool reset : {false, true}) {
    const std::unique_ptr<Host> host = locked_host(join_manager);
    if (reset) (void)host->run(reset_manager);
    host->world.lost_member = false;
    if (host->world.state) host->world.state->removed = true;
    EXPECT_TRUE(host->run(restart).ok());
    EXPECT_TRUE(host->daemon().raft_runs && !host->member().locked()) << host->trace();
  }
}

TEST(MembershipCrash, ALockedManagerWithoutStateRestoresABackup) {
  const std::unique_ptr<Host> host = locked_host(init);
  EXPECT_TRUE(host->run(reset_manager).ok());
  EXPECT_FALSE(host->run(force).ok());
  EXPECT_TRUE(host->run(restore_backup).ok());
  EXPECT_TRUE(host->daemon().raft_runs && !host->member().locked()) << host->trace();
}

std::string rule_broken_by(const Host::Operation& operation, const Faults& faults) {
  Host host;
  EXPECT_TRUE(host.run(join_manager).ok());
  try {
    (void)host.run(operation, faults);
  } catch (const Broken& broken) {
    return broken.what();
  }
  return "none";
}

TEST(MembershipCrash, ADemotionRemovesTheStateOfAHeldManager) {
  EXPECT_EQ(rule_broken_by(suspect_clone, {{0, Fault::kRoleFlip}}), "none");
}

// The old state belongs to a member that raft has removed.
TEST(MembershipCrash, APromotionAfterAFailedDemotionJoinsRaftAgain) {
  EXPECT_EQ(rule_broken_by(demote, {{1, Fault::kRoleFlip}, {2, Fault::kFail}}), "none");
}

}  // namespace
}  // namespace shoal::node::membership

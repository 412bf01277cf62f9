// A fake Swarm and a fake Shoal on the same hosts. The hosts run the real steps on real files,
// except those of the task that reads secrets.
#pragma once

#include <limits>

#include "base/runtime/file_tree.h"
#include "cli/migrate/fakes/fake_cluster.h"
#include "cli/migrate/migration.h"
#include "cli/migrate/node/step.h"

namespace shoal::cli::migrate {

class FakeFleet final : public Fleet {
 public:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  explicit FakeFleet(std::mt19937& random)
      : old_cluster(root, false, random), new_cluster(root, true, random) {
    for (FakeCluster* cluster : {&old_cluster, &new_cluster}) {
      cluster->on_start = cluster->on_stop = [](size_t, const FakeContainer&) {};
      for (FakeDaemon& daemon : cluster->daemons) {
        daemon.is_killed = [this] { return calls_left-- <= 0; };
      }
    }
    for (FakeDaemon& daemon : old_cluster.daemons) daemon.images["web:1"] = "sha256:0";
  }
  ~FakeFleet() override {
    std::error_code ignored;
    std::filesystem::remove_all(root, ignored);
  }

  // Runs `run`, `rollback` or `finish`, and keeps its output and its error in `printed`.
  Status execute(const MigrateCommand& command) {
    using Action = MigrateCommand::Action;
    testing::internal::CaptureStdout();
    Migration migration(*this, command);
    Status done = migration.open();
    if (done && command.action == Action::kRun) done = run_migration(migration);
    if (done && command.action == Action::kRollback) done = roll_back_migration(migration);
    if (done && command.action == Action::kFinish) done = finish_migration(migration);
    printed = testing::internal::GetCapturedStdout() + (done ? "" : done.error().message + "\n");
    return done;
  }

  Engine& swarm() override { return old_cluster.daemons[0]; }
  Engine& shoal() override { return new_cluster.daemons[0]; }
  void wait_for_warnings() override {}
  Result<MovedPaths> moved_paths(const std::set<std::string>& /*paths*/) override {
    return MovedPaths();
  }
  Result<std::string> registry_auth(const std::string& /*image*/) override { return std::string(); }
  bool ask(const std::string& /*warning*/) override {
    if (before) before("prompt");
    return true;
  }

  Result<std::vector<Host>> nodes() override {
    std::vector<Host> hosts;
    hosts.reserve(new_cluster.daemons.size());
    for (const FakeDaemon& daemon : new_cluster.daemons) {
      hosts.push_back({.name = FakeCluster::hostname(hosts.size()), .shoal_node = daemon.node});
    }
    return hosts;
  }

  StepResults try_steps(const Steps& steps) override {
    if (before && !steps.empty()) before(text_at(steps.begin()->second, "Step"));
    StepResults results;
    for (const auto& [host, step] : steps) results.emplace(host, perform(host->name, step));
    return results;
  }

  const std::filesystem::path root = new_directory();
  FakeCluster old_cluster;
  FakeCluster new_cluster;
  std::set<std::string> silent;  // hostnames
  int64_t calls_left = kNever;   // After these, every call fails, as if the command was killed.
  FreeSpace space = {uint64_t{1} << 40, uint64_t{1} << 20};
  std::function<void(const std::string& step_or_prompt)> before;
  std::string printed;

 private:
  // Each copy syncs its whole file system, which is slow on a busy disk.
  static std::filesystem::path new_directory() {
    const Result<FreeSpace> memory = free_space("/dev/shm");
    std::string path = memory && memory->bytes > (1U << 30) ? "/dev/shm/" : testing::TempDir();
    path += "migration-XXXXXX";
    return mkdtemp(path.data());
  }

  Result<Value> perform(const std::string& name, const Value& step) {
    if (silent.contains(name) || calls_left <= 0) return unavailable(name + ": no answer");
    const std::string kind = text_at(step, "Step");
    if (kind.ends_with("-reader")) return Value();
    if (kind == "read-secret") {
      const Value& secret = old_cluster.objects["secrets"].at(text_at(step, "ID"));
      return Value::object({{"Data", at(secret, "Spec.Data")}});
    }
    const auto host = static_cast<size_t>(name.back() - '1');
    const MigrateCommand command{.directory = root / name / "records"};
    Value output = SHOAL_TRY(
        perform_step(command, old_cluster.daemons[host], new_cluster.daemons[host], step));
    for (const char* side : {"Free.Docker", "Free.Shoal"}) {
      put(output, side, Value::object({{"Bytes", space.bytes}, {"Inodes", space.inodes}}));
    }
    return parse_document(output.json());
  }
};

}  // namespace shoal::cli::migrate

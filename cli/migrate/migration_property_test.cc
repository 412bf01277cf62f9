// Runs random sequences of commands, kills, silent nodes and users' changes against two fake
// clusters. Each write appends a row with a new number, so any loss of data shows.
//
// SHOAL_MIGRATION_SEEDS=FIRST-LAST selects other seeds.
#include <fstream>

#include "base/types/format.h"
#include "cli/migrate/fakes/fake_fleet.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;
using Rows = std::set<int>;
using Verb = MigrateCommand::Action;
using Tally = std::map<std::string, int>;

Rows rows_in(const fs::path& directory) {
  Rows rows;
  std::ifstream file(directory / "rows");
  for (int row = 0; file >> row;) rows.insert(row);
  return rows;
}

Rows all_rows(const FakeDaemon& daemon) {
  Rows rows;
  for (const std::string& name : daemon.volumes()) rows.merge(rows_in(daemon.files(name)));
  return rows;
}

class RandomMigration {
 public:
  RandomMigration(uint32_t seed, Tally& tally) : random_(seed), tally_(tally) {
    for (FakeCluster* each : {&swarm_, &shoal_}) {
      each->on_start = [=, this](size_t host, const auto& task) { started(*each, host, task); };
      each->on_stop = [=, this](size_t host, const auto& task) {
        if (one_in(3)) write(*each, host, task.volume);
      };
    }
    const auto deploy = [this](const char* name, const char* volume, const char* replicas) {
      const Value service = service_document(
          name, "", {{kMountsPath, volume_mount(volume)}, {kReplicasPath, replicas}});
      swarm_.create("services", at(service, "Spec"));
    };
    deploy("db", "data", "1");
    deploy("shards", "shard{{.Task.Slot}}", "2");
    change_secret(swarm_);
    swarm_.let_time_pass();
    fleet_.before = [this](const std::string& step) { interfere(step); };
  }

  // Returns the history if a rule was broken, and otherwise an empty string.
  std::string play() {
    for (int round = 0; round < 12 && !failed_; ++round) {
      for (size_t count = below(4); count > 0; --count) act_as_user();
      if (one_in(2)) fleet_.silent = given_up_;
      if (one_in(8)) silence_a_node();
      MigrateCommand command{.action = one_in(2) ? Verb::kRun : Verb::kRollback};
      if (round > 5 && one_in(4)) command.action = Verb::kFinish;
      if (one_in(3)) command.names = {one_in(2) ? "db" : "shards"};
      calm_ = one_in(2);
      follow_remedies(command, 1 + below(3));
    }
    // Without faults, the printed remedies must lead to the end.
    calm_ = true;
    fleet_.silent = given_up_;
    for (FakeDaemon& daemon : swarm_.daemons) daemon.images.emplace("web:1", "sha256:0");
    for (const Verb verb : {Verb::kRun, Verb::kFinish}) follow_remedies({.action = verb}, 6);
    require(printed("remove Docker"), "the migration cannot be finished");
    return failed_ ? history_ : "";
  }

 private:
  size_t below(size_t count) { return random_() % count; }
  bool one_in(size_t count) { return below(count) == 0; }
  bool printed(const char* text) const { return fleet_.printed.find(text) != std::string::npos; }
  bool is_lost(size_t host) const { return given_up_.contains(FakeCluster::hostname(host)); }
  void note(const std::string& line) { history_ += line + "\n"; }
  void require(bool holds, const char* complaint) {
    if (!holds) note(format("BROKEN: {}", complaint));
    failed_ = failed_ || !holds;
  }

  // The rules.

  Rows rows_on(size_t host, const std::string& volume) const {
    Rows rows = rows_in(swarm_.daemons[host].files(volume));
    rows.merge(rows_in(shoal_.daemons[host].files(volume)));
    return rows;
  }
  static std::string secret_in(FakeCluster& cluster) {
    const Value* const secret = cluster.find("secrets", "key");
    return secret == nullptr ? "" : text_at(*secret, "Spec.Data");
  }

  // A row stays in its volume unless the operator has chosen the other copy, and even then it stays
  // on its host. Only users delete rows.
  void audit(bool by_user) {
    std::map<std::pair<size_t, std::string>, Rows> now;
    std::array<Rows, FakeCluster::kHosts> anywhere;
    for (size_t host = 0; host < FakeCluster::kHosts; ++host) {
      for (const FakeCluster* cluster : {&swarm_, &shoal_}) {
        for (const std::string& name : cluster->daemons[host].volumes()) {
          const Rows& rows = now[{host, name}] = rows_on(host, name);
          anywhere[host].insert(rows.begin(), rows.end());
        }
      }
    }
    for (const auto& [place, rows] : known_) {
      const auto& [host, name] = place;
      if (by_user || (name.size() == 64 && !command_.discard_anonymous.empty())) continue;
      const std::string item = name + "@" + FakeCluster::hostname(host);
      const bool chosen = std::ranges::count(command_.use_docker, item) != 0 ||
                          std::ranges::count(command_.use_shoal, item) != 0;
      require(std::ranges::includes(chosen ? anywhere[host] : now[place], rows), "rows were lost");
    }
    known_ = std::move(now);
    require(good_secrets_.contains(secret_in(swarm_)) || good_secrets_.contains(secret_in(shoal_)),
            "the newest secret was deleted");
  }

  void started(FakeCluster& cluster, size_t host, const FakeContainer& task) {
    note(format("  {} starts in {} on {}", task.volume, cluster.name(),
                FakeCluster::hostname(host)));
    for (const FakeDaemon& daemon : (cluster.is_shoal ? swarm_ : shoal_).daemons) {
      require(std::ranges::count(daemon.containers, task.service, &FakeContainer::service) == 0,
              "a service runs in both clusters");
    }
    const auto [home, row] = newest_[task.volume];
    // Only Shoal also has to find the data when a user scales a service up.
    const bool must_find = in_command_ || (cluster.is_shoal && !evicting_);
    if (must_find && !is_lost(home) && rows_on(home, task.volume).contains(row)) {
      require(host == home, "a task has started away from its newest data");
    }
    if (in_command_) {
      require(rows_in(cluster.daemons[host].files(task.volume)) == rows_on(host, task.volume),
              "a task has started on an older copy");
      require(task.service != "db" || good_secrets_.contains(secret_in(cluster)),
              "a task has started with an older secret");
    }
    if (host != home || row == 0) write(cluster, host, task.volume);
  }

  void check_advice() {
    if (!printed("remove Docker")) return;
    require(swarm_.objects["services"].empty(), "only Docker has a service");
    require(good_secrets_.contains(secret_in(shoal_)), "only Docker has the secret");
    for (size_t host = 0; host < FakeCluster::kHosts; ++host) {
      if (is_lost(host)) continue;
      require(std::ranges::includes(all_rows(shoal_.daemons[host]), all_rows(swarm_.daemons[host])),
              "only Docker has some rows");
      std::set<std::string> ids;
      for (const auto& image : shoal_.daemons[host].images) ids.insert(image.second);
      for (const auto& image : swarm_.daemons[host].images) {
        require(ids.contains(image.second), "only Docker has an image");
      }
    }
  }

  // The users.

  void write(FakeCluster& cluster, size_t host, const std::string& volume) {
    const fs::path directory = cluster.daemons[host].files(volume);
    fs::create_directories(directory);
    std::ofstream(directory / "rows", std::ios::app) << ++last_row_ << "\n";
    fs::last_write_time(directory / "rows", yesterday_ + std::chrono::seconds(last_row_));
    known_[{host, volume}].insert(last_row_);
    newest_[volume] = {host, last_row_};
    note(format("  write to {} in {} on {}", volume, cluster.name(), FakeCluster::hostname(host)));
  }

  // A nightly `docker run --rm` does this.
  void write_to_dockers_copy() {
    const std::string volume = std::array{"data", "shard2", "archive"}[below(3)];
    write(swarm_, newest_[volume].first, volume);
  }

  // Returns the service if the cluster is in charge of it.
  Value* own_service(FakeCluster& cluster, const char* name) {
    const Value* const old = swarm_.find("services", name);
    const std::string label = old == nullptr ? "" : entry_at(*old, "Spec.Labels", kMigrationLabel);
    return cluster.is_shoal || label.empty() ? cluster.find("services", name) : nullptr;
  }

  void change_secret(FakeCluster& cluster) {
    Value* const db = own_service(cluster, "db");
    if (db == nullptr) return;
    Value* const secret = cluster.find("secrets", "key");
    Value spec = Value::object({{"Name", "key"}, {"Data", std::to_string(++last_row_)}});
    good_secrets_ = {text_at(spec, "Data")};
    note(format("change the secret in {}", cluster.name()));
    if (cluster.is_shoal) {
      put(spec, "Labels", at(*secret, "Spec.Labels"));
      return cluster.update(*secret, spec);
    }
    cluster.objects["secrets"].clear();
    Value use = document_of(R"({"SecretName":"key","File":{"Name":"key","UID":"0","GID":"0"}})");
    put(use, "SecretID", cluster.create("secrets", spec));
    put(*db, std::string("Spec.") + kSecretKind.uses, Value::array({use}));
  }

  // A deployment replaces labels and placement, and may set no replicas.
  void redeploy(FakeCluster& cluster, const char* name, int replicas) {
    Value* const service = own_service(cluster, name);
    if (service == nullptr) return;
    // A slot that a killed command has not placed yet has no node to return to.
    if (has_constraint(at(*service, "Spec"), "node.labels.shoal.migration!=placing")) return;
    note(format("deploy {} in {} with replicas: {}", name, cluster.name(), replicas));
    put(*service, std::string("Spec.") + kReplicasPath, replicas);
    for (Value* object : {service, cluster.find("secrets", "key")}) {
      if (object == nullptr) continue;
      Value spec = at(*object, "Spec");
      put(spec, "Labels", Value::Object());
      cluster.update(*object, spec);
    }
  }

  void prune(FakeCluster& cluster, size_t host) {
    note(format("prune {} on {}", cluster.name(), FakeCluster::hostname(host)));
    FakeDaemon& daemon = cluster.daemons[host];
    for (const std::string& name : daemon.volumes()) daemon.remove_volume(name);
    const bool has_moved = !own_service(swarm_, "db") && !own_service(swarm_, "shards");
    if (!cluster.is_shoal && has_moved && daemon.containers.empty()) daemon.images.clear();
  }

  void act_on_task(FakeCluster& cluster, size_t host, FakeContainer& task) {
    if (one_in(4)) {
      note(format("evict {}", task.volume));
      cluster.homes[task.service].erase(task.slot);
      task.stopping = evicting_ = true;
    } else if (task.service == "db" && one_in(4)) {
      task.anonymous_volume = std::string(64, 'a');
      write(cluster, host, task.anonymous_volume);
    } else {
      write(cluster, host, task.volume);
    }
  }

  void act_as_user() {
    FakeCluster& cluster = one_in(2) ? swarm_ : shoal_;
    const size_t host = below(FakeCluster::kHosts);
    const size_t choice = below(12);
    if (choice == 0) write_to_dockers_copy();
    if (choice == 1) change_secret(cluster);
    if (choice == 2) redeploy(cluster, "db", one_in(2) ? 0 : 1);
    if (choice == 3) redeploy(cluster, "shards", static_cast<int>(below(3)));
    if (choice == 4 || choice == 5) prune(cluster, host);
    if (choice == 6) cluster.daemons[host].images["tool:1"] = "sha256:" + std::to_string(random_());
    if (const Value* db = shoal_.find("services", "db"); choice == 7 && db && one_in(2)) {
      note("remove db from shoal");
      shoal_.objects["services"].erase(text_at(*db, "ID"));
    }
    for (size_t each = 0; choice > 7 && each < FakeCluster::kHosts; ++each) {
      for (FakeContainer& task : cluster.daemons[each].containers) act_on_task(cluster, each, task);
    }
    settle();
  }

  void settle() {
    swarm_.let_time_pass();
    shoal_.let_time_pass();
    evicting_ = false;
    audit(true);
  }

  // The operator.

  void silence_a_node() {
    fleet_.silent.insert(FakeCluster::hostname(1 + below(2)));
    note(format("silent: {}", listed(fleet_.silent)));
  }

  void interfere(const std::string& step) {
    const bool copies = step == "take-volumes" || step == "return-volumes";
    if (step == "prompt" && !calm_) {
      audit(false);
      in_command_ = false;
      act_as_user();
      in_command_ = true;
    }
    if (calm_) return;
    if (one_in(60)) silence_a_node();
    if (copies && one_in(6)) write_to_dockers_copy();
    if (one_in(copies ? 3 : 20)) {
      fleet_.calls_left = std::min(fleet_.calls_left, static_cast<int64_t>(below(40)));
    }
  }

  void give_up(const std::string& name) {
    note(format("give up {}", name));
    given_up_.insert(name);
    for (FakeCluster* cluster : {&swarm_, &shoal_}) {
      FakeDaemon& daemon = cluster->daemons[static_cast<size_t>(name.back() - '1')];
      daemon.containers.clear();
      put(cluster->objects["nodes"][daemon.node], "Status.State", "down");
    }
    settle();
  }

  // Returns false if the output offers no flag.
  bool take_advice() {
    std::istringstream lines(fleet_.printed);
    bool advised = false;
    for (std::string line; std::getline(lines, line);) {
      const auto offered = [&](const std::string& flag) {
        std::string value = text_between(line, "`" + flag + " ", "`");
        advised = advised || !value.empty();
        return value;
      };
      const std::string docker = offered("--use-docker"), shoal = offered("--use-shoal");
      if (!docker.empty() && (shoal.empty() || one_in(2))) {
        command_.use_docker.push_back(docker);
        if (docker == "secret:key") good_secrets_.insert(secret_in(swarm_));
      } else if (!shoal.empty()) {
        command_.use_shoal.push_back(shoal);
        if (shoal == "secret:key") good_secrets_.insert(secret_in(shoal_));
      }
      if (!offered("--discard-anonymous").empty()) command_.discard_anonymous = {"db"};
      if (const auto node = offered("--give-up"); !node.empty() && one_in(6)) give_up(node);
    }
    // The operator would rather choose the other copy than stop the service.
    if (!printed("uses Shoal's copy. Stop it first")) return advised;
    append(command_.use_shoal, std::exchange(command_.use_docker, {}));
    return true;
  }

  void follow_remedies(const MigrateCommand& command, size_t attempts) {
    command_ = command;
    for (; attempts > 0 && !failed_; --attempts) {
      command_.give_up = {given_up_.begin(), given_up_.end()};
      note(format("$ {} {} docker: {} shoal: {}",
                  std::array{"", "run", "rollback", "finish"}[static_cast<size_t>(command.action)],
                  listed(command.names), listed(command_.use_docker), listed(command_.use_shoal)));
      in_command_ = true;
      (void)fleet_.execute(command_);
      in_command_ = false;
      fleet_.calls_left = FakeFleet::kNever;
      history_ += fleet_.printed;
      for (auto& [text, count] : tally_) count += printed(text.c_str()) ? 1 : 0;
      require(!calm_ || !printed("Services may be stopped"), "an obstacle was found too late");
      check_advice();
      swarm_.let_time_pass();
      shoal_.let_time_pass();
      audit(false);
      if (attempts > 1 && !take_advice()) break;
    }
  }

  std::mt19937 random_;
  Tally& tally_;
  FakeFleet fleet_{random_};
  FakeCluster& swarm_ = fleet_.old_cluster;
  FakeCluster& shoal_ = fleet_.new_cluster;
  const fs::file_time_type yesterday_ = fs::file_time_type::clock::now() - std::chrono::hours(24);
  MigrateCommand command_;
  std::map<std::pair<size_t, std::string>, Rows> known_;  // by host and volume
  std::map<std::string, std::pair<size_t, int>> newest_;  // the host and the row, by volume
  std::set<std::string> good_secrets_;                    // the newest, or one that was chosen
  std::set<std::string> given_up_;
  std::string history_;
  int last_row_ = 0;
  bool calm_ = true;
  bool in_command_ = false;
  bool evicting_ = false;
  bool failed_ = false;
};

TEST(MigrationProperty, NoSequenceLosesDataOrStartsOnAnOlderCopy) {
  const char* const variable = getenv("SHOAL_MIGRATION_SEEDS");
  const std::string seeds = variable == nullptr ? "1-40" : variable;
  Tally tally;
  for (const char* text : {"Moved ", "Returned ", "killed", "have both changed", "--give-up",
                           "--discard-anonymous", "differs from Swarm's", "Copied image",
                           "is kept in its volume", "Services may be stopped"}) {
    tally[text] = 0;
  }
  const int last = std::stoi(seeds.substr(seeds.find('-') + 1));
  for (int seed = std::stoi(seeds); seed <= last; ++seed) {
    const std::string history = RandomMigration(static_cast<uint32_t>(seed), tally).play();
    EXPECT_TRUE(history.empty()) << history << "Replay with SHOAL_MIGRATION_SEEDS=" << seed;
  }
  if (variable != nullptr) return;
  for (const auto& [text, count] : tally) EXPECT_GT(count, 0) << "no command has printed " << text;
}

}  // namespace
}  // namespace shoal::cli::migrate

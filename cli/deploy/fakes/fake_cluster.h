// FakeCluster: a manager in virtual time, whose services each have one task. A task whose command
// is "false" fails. The fake can kill its client before or after any request.
#pragma once

#include <random>
#include <ranges>

#include "base/types/strings.h"
#include "cli/deploy/cluster.h"
#include "cli/deploy/fakes/test_project.h"
#include "model/services.h"

namespace shoal::cli::deploy {

class FakeCluster final : public Cluster, public migrate::Engine {
 public:
  struct Killed {};
  struct FakeService {
    Value spec;
    uint64_t version = 0;
    uint64_t revision = 0;
    std::string task;  // the task template, and the data of its secrets
    Instant done_at;   // The task of this revision runs then, or has ended.
  };

  explicit FakeCluster(uint64_t seed) : random_(seed) {}

  std::map<std::string, FakeService> services;  // An object's ID is its name.
  std::map<std::string, Value> secrets;
  std::map<std::string, Value> networks;
  std::function<void(const std::string& service)> before_new_task = [](const std::string&) {};
  uint64_t starts = 0;     // requests to start a service
  int steps_to_live = -1;  // negative: unlimited
  std::function<void()> after_pause = [] {};
  Instant logs_end = Instant::max();
  NodeAnswers answers;
  std::vector<diagnose::Finding> findings;

  bool has_failed(const std::string& name) const {
    const Value& spec = services.at(name).spec;
    return is_done(name) && at(spec, "TaskTemplate.ContainerSpec.Args").json() == R"(["false"])";
  }
  bool is_done(const std::string& name) const { return now_ >= services.at(name).done_at; }

  Engine& engine() override { return *this; }
  std::string registry_auth(const std::string&) override { return ""; }
  Status refresh(const Observation&, bool start) override {
    starts += start ? 1 : 0;
    return ok_status();
  }
  Status restore_file(const FileKind&, const Value&, uint64_t) override {
    return unimplemented("the fake keeps no earlier versions");
  }
  Result<std::vector<std::string>> last_log_lines(const std::string& task) override {
    if (now_ >= logs_end) return not_found("no such task");
    return std::vector<std::string>{"log of " + task};
  }
  NodeAnswers trace_ports(const std::vector<std::string>& nodes,
                          const std::vector<MeshPort>&) override {
    NodeAnswers out;
    for (const std::string& node : nodes) out[node] = answers[node];
    return out;
  }
  Result<std::vector<diagnose::Finding>> examine_tasks(const std::vector<std::string>&) override {
    return findings;
  }
  Instant now() override { return now_; }
  void pause() override {
    now_ = now_ + std::chrono::seconds(1);
    after_pause();
  }

  Result<Observation> observe(const std::string& name) override {
    using manager::TaskState;
    step();
    const FakeService& fake = services.at(name);
    const bool is_job = Service{.spec = fake.spec}.is_job();
    const bool good = is_done(name) && !has_failed(name);
    Observation seen;
    services::Service& service = *seen.state.mutable_service();
    service.set_revision(fake.revision);
    service.mutable_spec()->set_name(name);
    for (const Value& port : items_at(fake.spec, kPortsPath)) {
      service.add_ports()->set_published(static_cast<uint32_t>(number_at(port, "PublishedPort")));
    }
    service.mutable_spec()->set_mode(is_job ? services::REPLICATED_JOB : services::REPLICATED);
    service.mutable_spec()->mutable_task()->mutable_restart()->set_condition(
        services::Restart::NONE);
    seen.state.set_wanted(1);
    seen.state.set_completed(good && is_job ? 1 : 0);
    seen.state.set_given_up(is_job && has_failed(name) ? 1 : 0);
    seen.state.set_current(good && !is_job ? 1 : 0);
    seen.state.set_running(seen.state.current());
    services::Task& task = *seen.tasks.emplace_back().mutable_task();
    task.set_id(name + std::to_string(fake.revision));
    task.set_revision(fake.revision);
    task.mutable_status()->set_container(task.id());
    const TaskState ended = is_job ? TaskState::kComplete : TaskState::kRunning;
    const TaskState state = good            ? ended
                            : is_done(name) ? TaskState::kFailed
                                            : TaskState::kStarting;
    task.mutable_status()->set_state(static_cast<uint32_t>(state));
    return seen;
  }

  Result<std::string> send(const Request& request) override {
    step();
    const auto path =
        std::ranges::to<std::vector<std::string>>(split(split(request.path, '?')[0], '/'));
    const Value answer =
        request.method == "GET" ? list(path.at(1))
        : request.method == "POST"
            ? SHOAL_TRY(write(path.at(1), path.at(2), json_of(request.json), request.path))
            : erase(path.at(1), path.at(2));
    step();
    return answer.json();
  }

 private:
  void step() {
    if (steps_to_live >= 0 && steps_to_live-- == 0) throw Killed();
  }

  Value list(const std::string& kind) const {
    Value out = Value::array();
    const auto add = [&out](const std::string& id, const Value& spec, uint64_t version) {
      out.push(Value::object(
          {{"ID", id}, {"Spec", spec}, {"Version", Value::object({{"Index", version}})}}));
    };
    for (const auto& [name, service] : services) {
      if (kind == "services") add(name, service.spec, service.version);
    }
    for (const auto& [name, secret] : secrets) {
      if (kind == "secrets") add(name, secret, 1);
    }
    for (const auto& [name, network] : networks) {
      if (kind == "networks") out.push(network);
    }
    return out;
  }

  Value erase(const std::string& kind, const std::string& id) {
    EXPECT_THAT(kind, testing::AnyOf("services", "secrets", "networks"));
    if (kind == "services") services.erase(id);
    (kind == "secrets" ? secrets : networks).erase(id);
    return {};
  }

  Result<Value> write(const std::string& kind, const std::string& id, Value body,
                      const std::string& path) {
    const std::string name = text_at(body, "Name");
    const bool exists = kind == "services"
                            ? services.contains(name)
                            : (kind == "secrets" ? secrets : networks).contains(name);
    EXPECT_EQ(exists, id != "create") << path;
    if (kind == "networks") {
      put(body, "Id", name);
      put(body, "Scope", "swarm");
      networks[name] = body;
    } else if (kind == "secrets") {
      secrets[name] = body;
    } else if (exists && !path.ends_with("=" + std::to_string(services[name].version))) {
      return conflict("update out of sequence");
    } else {
      store_service(name, body);
    }
    return Value::object({{"ID", name}, {"Id", name}});
  }

  void store_service(const std::string& name, Value spec) {
    put(spec, "TaskTemplate.ForceUpdate", number_at(spec, "TaskTemplate.ForceUpdate"));
    std::string task = at(spec, "TaskTemplate").json();
    for (const Value& use : items_at(spec, kSecret.uses)) {
      task += text_at(secrets.at(text_at(use, "SecretID")), "Data");
    }
    for (const Value& use : items_at(spec, kNetworksPath)) {
      EXPECT_TRUE(networks.contains(text_at(use, "Target")));
    }
    if (!services.contains(name) || services[name].task != task || Service{.spec = spec}.is_job()) {
      before_new_task(name);
      ++services[name].revision;
      services[name].done_at = now_ + std::chrono::seconds(random_() % 5);
    }
    services[name].spec = std::move(spec);
    services[name].task = std::move(task);
    ++services[name].version;
  }

  std::mt19937_64 random_;
  Instant now_;
};

}  // namespace shoal::cli::deploy

#include "cli/deploy/rollout.h"

#include <algorithm>

#include "base/codec/text.h"
#include "base/types/format.h"
#include "cli/deploy/plan/order.h"
#include "cli/deploy/verify.h"
#include "model/services.h"
#include "model/settings/service_codecs.h"

namespace shoal::cli::deploy {
namespace {

using State = Watch::State;
using namespace std::chrono_literals;

// The election of a new leader takes much less time.
constexpr Duration kUnreachableTimeout = 1min;
// A secret or a network is in use until the tasks of a removed service have stopped.
constexpr Duration kRemovalTimeout = 30s;
constexpr Duration kStopTimeout = 10min;
constexpr Duration kEarlierRunTimeout = 1h;

bool has_running_task(const Observation& seen) {
  return std::ranges::any_of(seen.tasks, [](const control::ListedTask& task) {
    const auto state = static_cast<manager::TaskState>(task.task().status().state());
    return state == manager::TaskState::kStarting || state == manager::TaskState::kRunning;
  });
}

// Sends the requests that change the cluster, and knows the IDs of what they create.
class Writer {
 public:
  Writer(const Plan& plan, const Facts& facts, Cluster& cluster, std::vector<std::string>& warnings)
      : plan_(plan), facts_(facts), cluster_(cluster), warnings_(warnings) {
    for (const Value& network : facts.networks) {
      if (text_at(network, "Scope") != "swarm") continue;
      network_ids_[text_at(network, "Name")] = text_at(network, "Id");
    }
    for (const auto& [name, file] : facts.files) file_ids_[name] = text_at(file, "ID");
  }

  Status create_networks() {
    for (const auto& [name, network] : plan_.stack.networks) {
      if (network.request.is_null()) continue;
      if (!network.bridge.empty()) SHOAL_TRY(engine().remove("/networks/" + network.bridge));
      const Result<Value> created = engine().post("/networks/create", network.request);
      if (!created) return created.error().wrap("cannot create network " + name);
      network_ids_[name] = text_at(*created, "Id");
      const std::string warning = text_at(*created, "Warning");
      if (!warning.empty()) warnings_.push_back(format("network {}: {}", name, warning));
    }
    return ok_status();
  }

  Status send_service(const Service& service, const ServiceStep& step, const Observation& before) {
    SHOAL_TRY(send_files(service));
    if (step.action == Action::kKeep) return cluster_.refresh(before, step.start);
    const auto network_id = [&](const std::string& name) {
      return settings::is_predefined_network(name) ? name : network_ids_[name];
    };
    Value spec =
        with_ids(service.spec, network_id, [&](const FileName& name) { return file_ids_[name]; });
    std::string path = "/services/create";
    if (step.action == Action::kRecreate) {
      SHOAL_TRY(remove_service(text_at(facts_.service(service.name)->document, "ID")));
    } else if (step.action == Action::kUpdate) {
      // With the version that the plan saw, the managers refuse to undo a change made since then.
      const Value& deployed = facts_.service(service.name)->document;
      path = format("/services/{}/update?{}version={}", text_at(deployed, "ID"),
                    step.start ? "shoal-start=1&" : "", at(deployed, "Version.Index").text());
      put(spec, "TaskTemplate.ForceUpdate",
          number_at(deployed, "Spec.TaskTemplate.ForceUpdate") + (step.force ? 1 : 0));
    }
    if (step.stays_stopped)
      path += step.action == Action::kUpdate ? "&shoal-stopped=1" : "?shoal-stopped=1";
    const Value answer =
        SHOAL_TRY(engine().post(path, spec, cluster_.registry_auth(text_at(spec, kImagePath))));
    for (const std::string& warning : texts_at(answer, "Warnings")) {
      warnings_.push_back(service.key + ": " + warning);
    }
    return ok_status();
  }

  // Returns when the service's tasks have stopped.
  Status remove_service(const std::string& id, bool is_orphan = false) {
    SHOAL_TRY(engine().remove(format("/services/{}?shoal-keep-releases=1{}", id,
                                     is_orphan ? "&shoal-release-names=1" : "")));
    for (const Instant end = cluster_.now() + kStopTimeout; cluster_.now() < end;
         cluster_.pause()) {
      const Value tasks = SHOAL_TRY(engine().get("/tasks"));
      if (find_item(items_at(tasks, ""), "ServiceID", id) == nullptr) return ok_status();
    }
    return deadline_exceeded("the tasks of a removed service have not stopped: check their nodes");
  }

  void remove_orphans() {
    std::optional<Instant> end;
    for (const Orphan& orphan : plan_.orphans) {
      const std::string path = format("/{}s/{}{}", orphan.noun, orphan.id,
                                      orphan.noun == "service" ? "?shoal-release-names=1" : "");
      Status removed = engine().remove(path);
      if (!end) end = cluster_.now() + kRemovalTimeout;
      for (; !removed && cluster_.now() < *end; cluster_.pause()) removed = engine().remove(path);
      if (removed) continue;
      warnings_.push_back(
          format("{} {} stays: {}", orphan.noun, orphan.name, removed.error().message));
    }
  }

 private:
  migrate::Engine& engine() { return cluster_.engine(); }

  // New content soon reaches every service that uses a file, so a file is sent as late as possible.
  Status send_files(const Service& service) {
    for (const auto& [name, action] : plan_.files) {
      const Value::Array& uses = items_at(service.spec, name.first->uses);
      if (action == Action::kKeep ||
          find_item(uses, name.first->name_key, name.second) == nullptr ||
          sent_files_.contains(name)) {
        continue;
      }
      const File& file = plan_.stack.files.at(name);
      Value spec = file.spec;
      put(spec, "Data", to_base64(as_bytes(file.data)));
      const std::string route = format("/{}/", name.first->section);
      if (action == Action::kCreate) {
        const Value created = SHOAL_TRY(engine().post(route + "create", spec));
        file_ids_[name] = text_at(created, "ID");
      } else if (file.version != 0) {
        SHOAL_TRY(cluster_.restore_file(*name.first, facts_.files.at(name), file.version));
      } else {
        const std::string version = at(facts_.files.at(name), "Version.Index").text();
        SHOAL_TRY(
            engine().post(format("{}{}/update?version={}", route, file_ids_[name], version), spec));
      }
      sent_files_.insert(name);
    }
    return ok_status();
  }

  const Plan& plan_;
  const Facts& facts_;
  Cluster& cluster_;
  std::vector<std::string>& warnings_;
  std::map<std::string, std::string> network_ids_;
  std::map<FileName, std::string> file_ids_;
  std::set<FileName> sent_files_;
};

class Rollout {
 public:
  Rollout(const Plan& plan, const Facts& facts, Cluster& cluster, Duration timeout)
      : plan_(plan),
        facts_(facts),
        cluster_(cluster),
        timeout_(timeout),
        writer_(plan, facts, cluster, outcome_.warnings) {}

  Result<Outcome> run(const std::function<void(const std::vector<std::string>&)>& show) {
    SHOAL_TRY(writer_.create_networks());
    for (const Orphan& orphan : plan_.orphans) {
      if (!orphan.goes_first) continue;
      set_line(orphan.name, "stopping");
      show(lines_);
      SHOAL_TRY(writer_.remove_service(orphan.id, true));
      set_line(orphan.name, "removed");
    }
    follow(show);
    // A service may crash after it was done, while the others take their time.
    Verification checked = verify(outcome_.deployed, facts_, cluster_);
    for (const auto& [key, seen] : outcome_.deployed) progress_[key].state = State::kReady;
    const size_t count = std::exchange(outcome_.deployed, {}).size();
    if (follow(show) || outcome_.deployed.size() != count)
      checked = verify(outcome_.deployed, facts_, cluster_);
    for (const auto& [key, progress] : progress_) {
      if (!progress.warning.empty()) outcome_.warnings.push_back(key + " " + progress.warning);
    }
    for (const auto& [key, text] : checked.failures)
      outcome_.failures.try_emplace(key, Watch::Verdict{State::kFailed, text, {}});
    migrate::append(outcome_.warnings, checked.warnings);
    outcome_.nodes = std::move(checked.nodes);
    // After a failure, the services that are left as they were may still need an orphan.
    if (plan_.prunes && outcome_.failures.empty()) writer_.remove_orphans();
    return outcome_;
  }

 private:
  struct Progress {
    State state = State::kWaiting;
    std::optional<Instant> began;  // Its dependencies were ready then.
    Instant answered;
    std::string warning;
    std::optional<Watch> watch;  // It exists once the service was sent.
  };

  // Returns whether it had to wait for a service.
  bool follow(const std::function<void(const std::vector<std::string>&)>& show) {
    for (auto& [key, progress] : progress_) progress.answered = cluster_.now();
    for (bool waited = false;; waited = true) {
      bool busy = false;
      for (const Service& service : plan_.stack.services) busy = advance(service) || busy;
      show(lines_);
      if (!busy) return waited;
      cluster_.pause();
    }
  }

  // The managers soon forget a failed task, and its node then removes the log.
  void keep_log(const std::string& key, const control::ListedTask* task) {
    if (task == nullptr || task->task().status().container().empty()) return;
    TaskLog& log = outcome_.logs[key];
    if (std::exchange(log.task, task->task().id()) == task->task().id()) return;
    Result<std::vector<std::string>> lines = cluster_.last_log_lines(log.task);
    log.problem = lines ? "" : lines.error().message;
    // An earlier failure's lines say more than none.
    if (lines && !lines->empty()) log.lines = std::move(*lines);
  }

  // Returns whether the service needs further attention.
  bool advance(const Service& service) {
    Progress& progress = progress_[service.key];
    if (progress.state == State::kDone || progress.state == State::kFailed) return false;
    const ServiceStep& step = plan_.services.at(service.key);
    const Action action = step.action;
    if (!progress.began) {
      const State dependencies = state_of_dependencies(service);
      if (dependencies == State::kWaiting) return true;
      if (dependencies == State::kFailed) {
        if (action != Action::kKeep || step.start) outcome_.held_back.push_back(service.key);
        progress.state = State::kFailed;
        return false;
      }
      progress.began = progress.answered = cluster_.now();
    }
    const bool exists = progress.watch || action != Action::kCreate;
    const Result<Observation> seen = exists ? cluster_.observe(service.name) : Observation();
    if (!seen && seen.error().code != ErrorClass::kNotFound &&
        cluster_.now() - progress.answered < kUnreachableTimeout) {
      return true;
    }
    progress.answered = cluster_.now();
    if (seen && progress.watch) order_.observe(service, *seen, cluster_.now());
    Watch::Verdict verdict =
        !seen ? Watch::Verdict{State::kFailed, "cannot be followed: " + seen.error().message, {}}
        : progress.watch ? progress.watch->look(*seen, cluster_.now())
                         : begin(service, *seen, progress);
    progress.state = verdict.state;
    progress.warning = verdict.warning;
    if (seen && progress.watch)
      keep_log(service.key, verdict.task ? &*verdict.task : progress.watch->suspect(*seen));
    const bool quiet =
        verdict.text.empty() || (action == Action::kKeep && verdict.state == State::kDone);
    if (!quiet || line_of_.contains(service.key)) set_line(service.key, verdict.text);
    if (verdict.state == State::kDone && progress.watch) outcome_.deployed[service.key] = *seen;
    if (verdict.state == State::kFailed) outcome_.failures[service.key] = std::move(verdict);
    return progress.state == State::kWaiting || progress.state == State::kReady;
  }

  State state_of_dependencies(const Service& service) {
    State worst = State::kReady;
    for (const Dependency& dependency : service.dependencies) {
      const State state = progress_[dependency.key].state;
      if (state == State::kFailed && dependency.required) return state;
      if (state == State::kWaiting && !order_.may_pass(service, dependency, cluster_.now())) {
        worst = state;
      }
    }
    return worst;
  }

  Watch::Verdict begin(const Service& service, const Observation& before, Progress& progress) {
    const ServiceStep& step = plan_.services.at(service.key);
    // A rollback does not depend on the state of a service that it leaves alone.
    const auto update = before.state.service().update().state();
    if (plan_.returns && step.action == Action::kKeep &&
        update != services::UpdateStatus::UPDATING &&
        update != services::UpdateStatus::ROLLING_BACK) {
      return {State::kDone, "", {}};
    }
    // A new run would stop the earlier one, which may be in the middle of a migration.
    const bool only_schedules =
        service.is_job() && !service.runs_at_deployment() && step.action != Action::kRecreate;
    if (!only_schedules && settings::is_job(before.state.service().spec()) &&
        has_running_task(before)) {
      const Duration limit = timeout_ == Duration() ? kEarlierRunTimeout : timeout_;
      const bool late = cluster_.now() - *progress.began > limit;
      if (late) return {State::kFailed, "has not ended its earlier run (see --wait-timeout)", {}};
      return {State::kWaiting, "waiting for its earlier run to end", {}};
    }
    const Service labelled = order_.with_grace(service, facts_);
    if (const Status sent = writer_.send_service(labelled, step, before); !sent) {
      return {State::kFailed, "was not accepted: " + sent.error().message, {}};
    }
    if (step.stays_stopped) return {State::kDone, service.is_job() ? "not run" : "stopped", {}};
    const Watch::Options options{
        .sent = step.action != Action::kKeep,
        .started = step.start,
        .expects_failures = order_.grace_of(service) != Duration() ||
                            std::ranges::any_of(service.dependencies, &Dependency::only_started),
        .timeout = timeout_};
    progress.watch.emplace(before, options, cluster_.now());
    return {};
  }

  void set_line(std::string name, const std::string& text) {
    if (text.empty()) return;
    const size_t line = line_of_.try_emplace(name, lines_.size()).first->second;
    size_t width = name.size();
    for (const Service& service : plan_.stack.services) width = std::max(width, service.key.size());
    name.resize(width, ' ');
    lines_.resize(std::max(lines_.size(), line + 1));
    lines_[line] = format("  {}  {}", name, text);
  }

  const Plan& plan_;
  const Facts& facts_;
  Cluster& cluster_;
  const Duration timeout_;
  Outcome outcome_;
  Writer writer_;
  StartOrder order_{plan_};
  std::map<std::string, Progress> progress_;  // by the service's key
  std::map<std::string, size_t> line_of_;
  std::vector<std::string> lines_;
};

}  // namespace

Result<Outcome> roll_out(const Plan& plan, const Facts& facts, Cluster& cluster, Duration timeout,
                         const std::function<void(const std::vector<std::string>&)>& show) {
  return Rollout(plan, facts, cluster, timeout).run(show);
}

}  // namespace shoal::cli::deploy

#include "cli/migrate/clusters.h"

#include <algorithm>
#include <map>

#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/plan/placement.h"
#include "cli/migrate/report.h"

namespace shoal::cli::migrate {
namespace {

// A task may have to pull its image and pass a slow health check. Running again waits again.
constexpr std::chrono::minutes kStartTime(5);
constexpr int kUpdateAttempts = 10;

Result<Value::Array> list_of(Engine& engine, const std::string& path) {
  const Value list = SHOAL_TRY(engine.get(path));
  return items_at(list, "");
}

Status change_spec(Engine& engine, const std::string& path, const SpecChange& change) {
  Value document = SHOAL_TRY(engine.get(path));
  for (int attempt = 1;; ++attempt) {
    const uint64_t version = number_at(document, "Version.Index");
    const Value spec = SHOAL_TRY(change(document));
    const auto updated = engine.post(path + "/update?version=" + std::to_string(version), spec);
    if (updated) return ok_status();
    document = SHOAL_TRY(engine.get(path));
    if (attempt == kUpdateAttempts || number_at(document, "Version.Index") == version) {
      const std::string name = text_at(spec, "Name");
      return updated.error().wrap("cannot update " + (name.empty() ? path : name));
    }
  }
}

// The label tells a later command that the pause is the migration's own.
bool end_own_pause(Value& spec) {
  if (entry_at(spec, "Labels", kTemporaryLabel).empty()) return false;
  drop_entry(spec, "Labels", kTemporaryLabel);
  if (text_at(spec, "Availability") == "pause") put(spec, "Availability", "active");
  return true;
}

Status set_paused(Engine& engine, const std::string& node, bool paused) {
  return change_spec(engine, "/nodes/" + node, [paused](const Value& document) -> Result<Value> {
    Value spec = at(document, "Spec");
    end_own_pause(spec);
    if (paused && text_at(spec, "Availability") == "active") {
      put(spec, "Availability", "pause");
      put_entry(spec, "Labels", kTemporaryLabel, "true");
    }
    return spec;
  });
}

// Services name `host` and `bridge` by IDs that the list of networks lacks.
Status add_unlisted_networks(Engine& engine, Cluster& cluster) {
  for (const Service& service : cluster.services) {
    for (const std::string& id : networks_of(service)) {
      if (find_item(cluster.networks, "Id", id) != nullptr) continue;
      std::optional<Value> network = SHOAL_TRY(engine.find("/networks/" + url_text(id)));
      if (!network) continue;
      put(*network, "Id", id);
      cluster.networks.push_back(std::move(*network));
    }
  }
  return ok_status();
}

// Waits until `done` holds for the service, and reports the errors of its tasks meanwhile.
Status wait_for_tasks(Engine& engine, const std::string& id,
                      const std::function<bool(const Service&)>& done) {
  const auto deadline = std::chrono::steady_clock::now() + kStartTime;
  std::set<std::string> reported;
  while (true) {
    Value document = SHOAL_TRY(engine.get("/services/" + id));
    drop_entry(document, "Spec.Labels", kMigrationLabel);
    const Value::Array tasks = SHOAL_TRY(tasks_of(engine, id));
    const Service service = SHOAL_TRY(read_service(document, tasks));
    if (service.finished || done(service)) return ok_status();
    for (const Value& task : tasks) {
      const std::string error = text_at(task, "Status.Err");
      const bool is_new = text_at(task, "Status.Timestamp") >= text_at(document, "UpdatedAt");
      if (!error.empty() && is_new && reported.insert(error).second) {
        say("  " + service.name + ": " + error);
      }
    }
    if (!engine.pause_before(deadline)) {
      return deadline_exceeded("the tasks of " + service.name + " have not started in " +
                               std::to_string(kStartTime.count()) + " minutes");
    }
  }
}

// A user may have updated a service between two runs, so only what the migration owns is set.
Status apply_placement(Engine& engine, const std::string& id, const Value& wanted) {
  return change_service(engine, id, [&wanted](const Value& document) -> Result<Value> {
    Value spec = at(document, "Spec");
    for (const char* path : {"Mode", kPlacementPath, "EndpointSpec"}) {
      put(spec, path, at(wanted, path));
    }
    if (entry_at(wanted, "Labels", kMigrationLabel).empty()) {
      drop_entry(spec, "Labels", kMigrationLabel);
    }
    return spec;
  });
}

struct Started {
  std::string id;
  bool confined = false;  // It has a temporary placement.
};

Result<Started> place_service(Engine& engine, const Start& start,
                              const std::set<std::string>& all) {
  const std::optional<Value> present = SHOAL_TRY(find_service(engine, text_at(start.spec, "Name")));
  Started started;
  uint64_t placed = 0;
  if (present) {
    const Value& spec = at(*present, "Spec");
    started = {text_at(*present, "ID"), has_constraint(spec, kPlacingConstraint)};
    if (!started.confined && !(start.replace && has_constraint(spec, kStoppedConstraint))) {
      return started;
    }
    placed = number_at(spec, kReplicasPath);
  }
  std::vector<PlacingStep> steps = SHOAL_TRY(placing_steps(start.placing_spec, start.nodes, all));
  started.confined = !steps.empty();
  if (steps.empty()) steps.push_back({start.spec, {}});
  for (const PlacingStep& step : steps) {
    const uint64_t replicas = number_at(step.spec, kReplicasPath);
    if (started.confined && replicas < placed) continue;
    const auto apply = [&]() -> Status {
      for (const std::string& node : step.paused) SHOAL_TRY(set_paused(engine, node, true));
      if (started.id.empty()) {
        const Value created =
            SHOAL_TRY(engine.post("/services/create", step.spec, start.registry_auth));
        started.id = text_at(created, "ID");
      } else {
        SHOAL_TRY(apply_placement(engine, started.id, step.spec));
      }
      if (steps.size() == 1) return ok_status();
      return wait_for_tasks(engine, started.id, [replicas](const Service& now) {
        return now.nodes.size() >= replicas;
      });
    };
    const Status applied = apply();
    for (const std::string& node : step.paused) SHOAL_TRY(set_paused(engine, node, false));
    SHOAL_TRY(applied);
  }
  return started;
}

}  // namespace

Result<Cluster> read_cluster(Engine& engine) {
  Cluster cluster;
  cluster.swarm = SHOAL_TRY(engine.get("/swarm"));
  drop_entry(cluster.swarm, "", "JoinTokens");
  cluster.nodes = SHOAL_TRY(list_of(engine, "/nodes"));
  for (Value& node : cluster.nodes) {
    Value spec = at(node, "Spec");
    if (end_own_pause(spec)) cluster.paused_nodes.push_back(text_at(node, "ID"));
    put(node, "Spec", std::move(spec));
  }
  cluster.networks = SHOAL_TRY(list_of(engine, "/networks"));
  cluster.secrets = SHOAL_TRY(list_of(engine, "/secrets"));
  cluster.configs = SHOAL_TRY(list_of(engine, "/configs"));
  const Value::Array services = SHOAL_TRY(list_of(engine, "/services"));
  Value::Array all_tasks = SHOAL_TRY(list_of(engine, "/tasks"));
  std::map<std::string, Value::Array> tasks;
  for (Value& task : all_tasks) tasks[text_at(task, "ServiceID")].push_back(std::move(task));
  for (const Value& document : services) {
    if (!entry_at(document, "Spec.Labels", kTemporaryLabel).empty()) continue;
    cluster.services.push_back(SHOAL_TRY(read_service(document, tasks[text_at(document, "ID")])));
  }
  SHOAL_TRY(add_unlisted_networks(engine, cluster));
  const auto sort_by = [](Value::Array& objects, const char* path) {
    std::ranges::stable_sort(objects, {},
                             [path](const Value& each) { return text_at(each, path); });
  };
  sort_by(cluster.nodes, "Description.Hostname");
  sort_by(cluster.networks, "Name");
  sort_by(cluster.secrets, "Spec.Name");
  sort_by(cluster.configs, "Spec.Name");
  std::ranges::sort(cluster.services, {}, &Service::name);
  return cluster;
}

Status resume_paused_nodes(Engine& engine, const Cluster& cluster) {
  for (const std::string& node : cluster.paused_nodes) SHOAL_TRY(set_paused(engine, node, false));
  return ok_status();
}

Status change_service(Engine& engine, const std::string& id, const SpecChange& change) {
  return change_spec(engine, "/services/" + id, change);
}

Result<Value::Array> tasks_of(Engine& engine, const std::string& service_id) {
  return list_of(engine, "/tasks?" + filter_query("service", service_id));
}

Result<std::optional<Value>> find_service(Engine& engine, const std::string& name) {
  // The API would also take the name for the start of an ID.
  const Value::Array found = SHOAL_TRY(list_of(engine, "/services?" + filter_query("name", name)));
  const Value* const service = find_item(found, "Spec.Name", name);
  return service == nullptr ? std::optional<Value>() : *service;
}

Status remove_temporary_service(Engine& engine, const std::string& name) {
  const std::optional<Value> service = SHOAL_TRY(find_service(engine, name));
  if (!service || entry_at(*service, "Spec.Labels", kTemporaryLabel).empty()) return ok_status();
  return engine.remove("/services/" + text_at(*service, "ID"));
}

Status start_services(Engine& engine, const Cluster& cluster, const std::vector<Start>& starts) {
  std::set<std::string> all;
  for (const Value& node : cluster.nodes) all.insert(text_at(node, "ID"));
  // All start before any is awaited, because one's health check may need another.
  std::vector<Started> started;
  started.reserve(starts.size());
  for (const Start& start : starts) started.push_back(SHOAL_TRY(place_service(engine, start, all)));
  for (size_t i = 0; i < starts.size(); ++i) {
    const uint64_t running = starts[i].running;
    const bool confined = started[i].confined;
    SHOAL_TRY(wait_for_tasks(engine, started[i].id, [=](const Service& now) {
      if (!is_replicated(now.spec)) {
        const uint64_t placed = std::max<uint64_t>(now.nodes.size(), 1);
        return now.running >= std::min(running, placed);
      }
      const uint64_t replicas = number_at(now.spec, kReplicasPath);
      return now.running >= std::min(running, replicas) &&
             (!confined || now.nodes.size() >= replicas);
    }));
    if (confined) SHOAL_TRY(apply_placement(engine, started[i].id, starts[i].spec));
  }
  return ok_status();
}

}  // namespace shoal::cli::migrate

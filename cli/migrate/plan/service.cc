#include "cli/migrate/plan/service.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/template/template.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::migrate {
namespace {

constexpr uint64_t kRecordVersion = 1;
constexpr std::array<const char*, 4> kPhaseNames = {"", "stopped", "moved", "returning"};

bool task_has_ended(const Value& task) {
  static const std::set<std::string> kEnded = {"complete", "shutdown", "failed",
                                               "rejected", "remove",   "orphaned"};
  return kEnded.contains(text_at(task, "Status.State"));
}

void read_tasks(const Value::Array& tasks, Service& service) {
  // A slot can have two tasks while one replaces the other. The running one counts.
  std::map<std::pair<uint64_t, std::string>, const Value*> slots;
  bool wanted = false;
  bool completed = false;
  bool working = false;
  for (const Value& task : tasks) {
    const std::string state = text_at(task, "Status.State");
    const std::string desired = text_at(task, "DesiredState");
    const std::string node = text_at(task, "NodeID");
    completed = completed || state == "complete";
    working = working || (!node.empty() && !task_has_ended(task) && desired == "complete");
    if ((desired != "running" && desired != "ready") || task_has_ended(task)) continue;
    wanted = true;
    if (node.empty()) continue;
    const uint64_t slot = number_at(task, "Slot");
    const Value*& chosen = slots[{slot, slot == 0 ? node : ""}];
    if (chosen == nullptr || state == "running") chosen = &task;
  }
  for (const auto& [key, task] : slots) {
    service.nodes.push_back(text_at(*task, "NodeID"));
    if (text_at(*task, "Status.State") == "running") ++service.running;
    if (key.first != 0 && key.first != service.nodes.size()) service.has_slot_gaps = true;
  }
  const Value& mode = at(service.spec, "Mode");
  const bool job = mode.find("ReplicatedJob") != nullptr || mode.find("GlobalJob") != nullptr;
  const std::string restart = text_at(service.spec, "TaskTemplate.RestartPolicy.Condition");
  const bool ends = restart == "none" || restart == "on-failure";
  service.finished = job || (ends && completed && !wanted);
  service.busy = service.busy || (job && (working || wanted));
}

// A new service would get other numbers for the ports that the user left open.
void keep_assigned_ports(const Value& document, Value& spec) {
  Value::Array ports = items_at(spec, "EndpointSpec.Ports");
  const auto is_open = [](const Value& port) {
    return number_at(port, "PublishedPort") == 0 && text_at(port, "PublishMode") != "host";
  };
  for (const Value& assigned : items_at(document, "Endpoint.Ports")) {
    const auto same = [&assigned](const Value& port, const char* key) {
      return at(port, key).json() == at(assigned, key).json();
    };
    const bool is_named = std::ranges::any_of(ports, [&](const Value& port) {
      return same(port, "PublishedPort") && same(port, "Protocol");
    });
    const auto open = std::ranges::find_if(ports, [&](const Value& port) {
      return is_open(port) && same(port, "TargetPort") && same(port, "Protocol");
    });
    if (!is_named && open != ports.end())
      put(*open, "PublishedPort", at(assigned, "PublishedPort"));
  }
  if (!ports.empty()) put(spec, "EndpointSpec.Ports", std::move(ports));
}

Status read_record(const std::string& label, Service& service) {
  const Result<Value> record = parse_document(label);
  const auto* const phase = std::find(kPhaseNames.begin() + 1, kPhaseNames.end(),
                                      record ? text_at(*record, "Phase") : "");
  if (phase == kPhaseNames.end() || number_at(*record, "Version") != kRecordVersion) {
    return data_loss("the label " + std::string(kMigrationLabel) + " of service " + service.name +
                     " is damaged, or a newer version of Shoal wrote it");
  }
  service.phase = static_cast<Phase>(phase - kPhaseNames.begin());
  service.restarted = service.phase != Phase::kReturning && !service.nodes.empty() &&
                      !has_constraint(service.spec, kStoppedConstraint);
  service.finished = service.busy = service.paused = service.has_slot_gaps = false;
  service.target = text_at(*record, "Cluster");
  service.nodes = texts_at(*record, "Nodes");
  service.running = number_at(*record, "Running");
  put(service.spec, "Mode", at(*record, "Mode"));
  put(service.spec, kPlacementPath, at(*record, "Placement"));
  put(service.spec, "EndpointSpec", at(*record, "EndpointSpec"));
  drop_entry(service.spec, "Labels", kMigrationLabel);
  return ok_status();
}

// `id` stands for every ID, and a slot of 0 for a task of a global service.
Result<std::string> expand_source(const std::string& source, const Service& service,
                                  const Value& node, uint64_t slot, const std::string& id) {
  const std::string slot_text = slot == 0 ? id : std::to_string(slot);
  Value data;
  put(data, "Service.ID", id);
  put(data, "Service.Name", service.name);
  put(data, "Service.Labels", members_at(service.spec, "Labels"));
  put(data, "Node.ID", id);
  put(data, "Node.Hostname", text_at(node, "Description.Hostname"));
  put(data, "Node.Platform", members_at(node, "Description.Platform"));
  put(data, "Task.ID", id);
  put(data, "Task.Name", service.name + "." + slot_text + "." + id);
  put(data, "Task.Slot", slot_text);
  gotemplate::Budget budget;
  return SHOAL_TRY(gotemplate::Template::parse(source, gotemplate::Dialect::kTask))
      .execute(data, budget);
}

}  // namespace

Result<Service> read_service(const Value& document, const Value::Array& tasks) {
  Service service;
  service.id = text_at(document, "ID");
  service.spec = at(document, "Spec");
  service.name = text_at(service.spec, "Name");
  service.stack = entry_at(service.spec, "Labels", kStackLabel);
  const std::string update = text_at(document, "UpdateStatus.State");
  service.busy = update == "updating" || update == "rollback_started";
  service.paused = update == "paused" || update == "rollback_paused";
  read_tasks(tasks, service);
  if (const std::string label = entry_at(service.spec, "Labels", kMigrationLabel); !label.empty()) {
    SHOAL_TRY(read_record(label, service));
  } else {
    keep_assigned_ports(document, service.spec);
  }
  // Swarm's managers expect a placement when they compare it with a task's.
  put(service.spec, kPlacementPath, members_at(service.spec, kPlacementPath));
  return service;
}

Value recorded_spec(const Service& service) {
  const Value record = Value::object({{"Version", kRecordVersion},
                                      {"Phase", kPhaseNames.at(static_cast<size_t>(service.phase))},
                                      {"Cluster", service.target},
                                      {"Nodes", array_of(service.nodes)},
                                      {"Running", service.running},
                                      {"Mode", at(service.spec, "Mode")},
                                      {"Placement", at(service.spec, kPlacementPath)},
                                      {"EndpointSpec", at(service.spec, "EndpointSpec")}});
  Value spec = service.spec;
  put_entry(spec, "Labels", kMigrationLabel, record.json());
  return spec;
}

Value stopped_spec(const Service& service) {
  Value spec = recorded_spec(service);
  if (is_replicated(spec)) put(spec, kReplicasPath, 0);
  add_constraint(spec, kStoppedConstraint);
  drop_entry(spec, "EndpointSpec", "Ports");
  return spec;
}

bool is_replicated(const Value& spec) { return !at(spec, "Mode.Replicated").is_null(); }

bool has_constraint(const Value& spec, std::string_view constraint) {
  return find_item(items_at(spec, kConstraintsPath), "", constraint) != nullptr;
}

void add_constraint(Value& spec, std::string constraint) {
  Value::Array constraints = items_at(spec, kConstraintsPath);
  constraints.emplace_back(std::move(constraint));
  put(spec, kConstraintsPath, std::move(constraints));
}

std::set<std::string> writable_binds(const Value& spec) {
  std::set<std::string> paths;
  for (const Value& mount : items_at(spec, kMountsPath)) {
    if (text_at(mount, "Type") != "bind" || flag_at(mount, "ReadOnly")) continue;
    paths.insert(clean_path(text_at(mount, "Source")));
  }
  return paths;
}

std::vector<std::string> networks_of(const Service& service) {
  // Old clients put the list at the top of the spec.
  const Value::Array& own = items_at(service.spec, kNetworksPath);
  std::vector<std::string> ids;
  for (const Value& use : own.empty() ? items_at(service.spec, "Networks") : own) {
    ids.push_back(text_at(use, "Target"));
  }
  return ids;
}

Result<std::set<std::string>> mount_sources(const Service& service, const Value& node,
                                            std::string_view type, uint64_t only_slot) {
  const bool global =
      !at(service.spec, "Mode.Global").is_null() || !at(service.spec, "Mode.GlobalJob").is_null();
  const uint64_t slots = std::max(service.slots, number_at(service.spec, kReplicasPath));
  const uint64_t first = global ? 0 : std::max<uint64_t>(only_slot, 1);
  const uint64_t last = global || only_slot != 0 ? first : std::max(slots, first);
  std::set<std::string> sources;
  for (const Value& mount : items_at(service.spec, kMountsPath)) {
    const std::string source = text_at(mount, "Source");
    if (text_at(mount, "Type") != type || source.empty()) continue;
    if (source.find("{{") == std::string::npos) {
      sources.insert(source);
      continue;
    }
    if (last > kMaxSlots) {
      return invalid_argument("the mount " + source + " has more than 10,000 slots");
    }
    for (uint64_t slot = first; slot <= last; ++slot) {
      const std::string expanded = SHOAL_TRY(expand_source(source, service, node, slot, "a"));
      if (expanded != SHOAL_TRY(expand_source(source, service, node, slot, "b"))) {
        return invalid_argument("the source of mount " + source +
                                " contains an ID, which differs in Shoal, so its data would not "
                                "be found: use the service's name, the slot or the hostname");
      }
      sources.insert(expanded);
    }
  }
  return sources;
}

}  // namespace shoal::cli::migrate

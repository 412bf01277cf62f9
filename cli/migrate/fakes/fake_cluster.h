// The managers of Swarm or Shoal on three hosts: services, nodes and secrets, and a scheduler that
// picks any node that it may. A task takes time to stop. Each service has one named volume.
#pragma once

#include <array>
#include <random>

#include "cli/migrate/fakes/fake_daemon.h"
#include "cli/migrate/plan/test_swarm.h"

namespace shoal::cli::migrate {

class FakeCluster {
 public:
  static constexpr size_t kHosts = 3;
  using Documents = std::map<std::string, Value>;  // by ID

  FakeCluster(const std::filesystem::path& root, bool shoal, std::mt19937& random)
      : is_shoal(shoal), random_(random) {
    for (size_t host = 0; host < kHosts; ++host) {
      FakeDaemon& daemon = daemons[host];
      daemon.root = root / hostname(host) / name();
      std::filesystem::create_directories(daemon.root / "volumes");
      daemon.node = create("nodes", document_of(R"({"Role":"manager","Availability":"active"})"));
      Value& node = objects["nodes"][daemon.node];
      put(node, "Description.Hostname", hostname(host));
      put(node, "Description.Platform.OS", "linux");
      put(node, "Status.State", "ready");
      daemon.let_time_pass = [this] { let_time_pass(); };
      daemon.cluster_routes = [this](const Engine::Request& request) { return route(request); };
    }
  }

  static std::string hostname(size_t host) { return "h" + std::to_string(host + 1); }
  std::string name() const { return is_shoal ? "shoal" : "docker"; }

  Value* find(const std::string& kind, const std::string& wanted) {
    for (auto& [id, document] : objects[kind]) {
      if (text_at(document, "Spec.Name") == wanted) return &document;
    }
    return nullptr;
  }
  std::string create(const std::string& kind, const Value& spec) {
    std::string id = id_of(name() + std::to_string(++version_) + "x");
    objects[kind][id] = Value::object({{"ID", id}, {"Spec", spec}});
    if (kind == "services") read_homes(spec);
    return id;
  }
  void update(Value& document, const Value& spec) {
    put(document, "Spec", spec);
    put(document, "Version.Index", ++version_);
    put(document, "UpdatedAt", std::to_string(version_));
  }

  void let_time_pass() {
    schedule();
    for (size_t host = 0; host < kHosts; ++host) {
      const std::vector<FakeContainer> before = daemons[host].containers;
      std::erase_if(daemons[host].containers, [](const auto& each) { return each.stopping; });
      for (const FakeContainer& each : before) {
        if (!each.stopping) continue;
        on_stop(host, each);
        if (!each.anonymous_volume.empty()) daemons[host].remove_volume(each.anonymous_volume);
      }
    }
    schedule();
  }

  const bool is_shoal;
  std::array<FakeDaemon, kHosts> daemons;
  std::map<std::string, Documents> objects;  // by route
  // Only Shoal returns a slot to its node.
  std::map<std::string, std::map<uint64_t, std::string>> homes;
  // If true, a slot waits for its home, which outlasts the service, as with a bind in Shoal.
  bool keeps_homes = false;
  std::function<void(size_t host, const FakeContainer&)> on_start, on_stop;

 private:
  void read_homes(const Value& spec) {
    const std::string label = "," + entry_at(spec, "Labels", "shoal.data-nodes");
    for (uint64_t slot = 1; slot <= kHosts; ++slot) {
      const std::string node = text_between(label, "," + std::to_string(slot) + "=", ",");
      if (!node.empty() || !keeps_homes) homes[text_at(spec, "Name")][slot] = node;
    }
  }

  static bool allows(const Value& spec, const std::string& node) {
    return std::ranges::none_of(texts_at(spec, kConstraintsPath), [&](const std::string& rule) {
      return rule == kStoppedConstraint || rule == "node.id!=" + node ||
             (rule.starts_with("node.id==") && !rule.ends_with(node));
    });
  }

  void schedule() {
    std::set<std::pair<std::string, uint64_t>> taken;
    for (FakeDaemon& daemon : daemons) {
      for (FakeContainer& each : daemon.containers) {
        taken.emplace(each.service, each.slot);
        const Value* const service = find("services", each.service);
        const Value spec = service == nullptr ? Value() : at(*service, "Spec");
        each.stopping |= each.slot > number_at(spec, kReplicasPath) || !allows(spec, daemon.node);
      }
    }
    for (const auto& [id, service] : objects["services"]) {
      const Value& spec = at(service, "Spec");
      if (items_at(spec, kMountsPath).empty()) continue;  // the reader of secrets
      for (uint64_t slot = 1; slot <= number_at(spec, kReplicasPath); ++slot) {
        if (!taken.contains({text_at(spec, "Name"), slot})) start(spec, slot);
      }
    }
  }

  void start(const Value& spec, uint64_t slot) {
    const std::string service = text_at(spec, "Name");
    std::set<std::tuple<bool, ptrdiff_t, uint64_t, size_t>> ranking;
    for (size_t host = 0; host < kHosts; ++host) {
      const FakeDaemon& daemon = daemons[host];
      if (!takes_tasks(objects["nodes"][daemon.node]) || !allows(spec, daemon.node)) continue;
      const std::string& home = homes[service][slot];
      if (keeps_homes && !home.empty() && home != daemon.node) continue;
      ranking.emplace(is_shoal && home != daemon.node,
                      std::ranges::count(daemon.containers, service, &FakeContainer::service),
                      random_(), host);
    }
    if (ranking.empty()) return;
    const size_t host = std::get<3>(*ranking.begin());
    FakeDaemon& daemon = daemons[host];
    if (!daemon.images.contains(text_at(spec, kImagePath))) return;
    std::string volume = text_at(items_at(spec, kMountsPath).at(0), "Source");
    if (volume.ends_with("}}")) volume = volume.substr(0, volume.find('{')) + std::to_string(slot);
    std::filesystem::create_directories(daemon.files(volume));
    homes[service][slot] = daemon.node;
    daemon.containers.push_back({service, slot, volume});
    on_start(host, daemon.containers.back());
  }

  Value list_tasks(const std::string& service_id) {
    Value list = Value::array();
    for (const FakeDaemon& daemon : daemons) {
      for (const FakeContainer& each : daemon.containers) {
        if (each.stopping) continue;
        Value task = task_on(daemon.node, each.slot);
        put(task, "ServiceID", at(*find("services", each.service), "ID"));
        if (service_id.empty() || service_id == text_at(task, "ServiceID")) list.push(task);
      }
    }
    return list;
  }

  Result<Value> route(const Engine::Request& request) {
    const std::string kind = text_between(request.path, "/", "/?");
    std::string id = text_between(request.path, kind + "/", "/?");
    Documents& documents = objects[kind];
    if (kind == "swarm") return Value::object({{"ID", name()}});
    if (kind == "tasks") return list_tasks(filter_in(request.path));
    if (id.empty()) {
      Value list = Value::array();
      for (auto entry : documents) {
        drop_entry(entry.second, "Spec", "Data");
        list.push(entry.second);
      }
      return list;
    }
    const Value spec = parse_document(request.json).value();
    if (id == "create") {
      if (find(kind, text_at(spec, "Name")) != nullptr) return conflict("the name is taken");
      id = create(kind, spec);
    } else if (!documents.contains(id)) {
      return not_found("no such object");
    } else if (request.method == "GET") {
      return documents[id];
    } else if (request.method == "DELETE") {
      documents.erase(id);
    } else if (kind == "secrets") {
      const bool same = text_at(spec, "Data") == text_at(documents[id], "Spec.Data");
      return conflict(same ? "update out of sequence" : "only updates to Labels are allowed");
    } else {
      update(documents[id], spec);
    }
    schedule();
    return Value::object({{"ID", id}});
  }

  std::mt19937& random_;
  uint64_t version_ = 0;
};

}  // namespace shoal::cli::migrate

#include "diagnose/overview/compose.h"

#include <algorithm>
#include <array>
#include <set>
#include <tuple>

#include "api/view/service_view.h"
#include "base/codec/unicode.h"
#include "diagnose/overview/drawn_flows.h"
#include "diagnose/overview/measured_routes.h"
#include "diagnose/verdict/doctor/service_checks.h"
#include "model/container/project.h"
#include "model/objects.h"
#include "model/services.h"
#include "model/settings/message_labels.h"
#include "worker/types/path_status.h"

namespace shoal::diagnose {
namespace {

using Overview = diagnose::GetOverviewResponse;
using google::protobuf::RepeatedPtrField;
using manager::TaskState;

constexpr size_t kMaxTextBytes = 512;
constexpr size_t kMaxLabels = 32;
constexpr int kMaxEvents = 100;
constexpr int64_t kNanosPerMilli = 1'000'000;
constexpr char kLocalNodeId[] = "local";

// The bytes that one kind of item may take. Each kind has its own, so that none starves another.
class Budget {
 public:
  Budget(const char* kind, size_t kibibytes) : kind_(kind), left_(kibibytes << 10) {}

  template <typename Item>
  void add(Item item, RepeatedPtrField<Item>& list) {
    constexpr size_t kFramingBytes = 4;
    const size_t size = item.ByteSizeLong() + kFramingBytes;
    if (size > left_) {
      ++dropped_;
      return;
    }
    left_ -= size;
    list.Add(std::move(item));
  }

  void report(Overview& out) const {
    if (dropped_ == 0) return;
    out.add_notices("The cluster is too large for this page: " + std::to_string(dropped_) + " " +
                    kind_ + " are not shown.");
  }

 private:
  const char* kind_;
  size_t left_;
  size_t dropped_ = 0;
};

std::string shortened(const std::string& text) {
  std::string out(utf8_prefix(text, kMaxTextBytes));
  if (out.size() < text.size()) out += "...";
  return is_utf8(out) ? out : escape_line(out);  // A proto string must be UTF-8.
}

Overview::Label label_of(const std::string& key, const std::string& value) {
  Overview::Label label;
  label.set_key(shortened(key));
  label.set_value(shortened(value));
  return label;
}

// Returns an empty string for a value that a newer manager has added.
template <size_t N>
const char* word_for(int value, const char* const (&words)[N]) {
  return value >= 0 && static_cast<size_t>(value) < N ? words[value] : "";
}

// Returns an empty string unless the state is a fault.
std::string path_code(int state) {
  if (state < 0 || state > static_cast<int>(worker::PathState::kLossy)) return "";
  const auto known = static_cast<worker::PathState>(state);
  return is_faulty(known) ? std::string(to_string(known)) : "";
}

Overview::Problem problem_of(const diagnose::Finding& finding) {
  Overview::Problem out;
  out.set_code(finding.code());
  out.set_severity(finding.severity() == diagnose::Finding::ERROR     ? "error"
                   : finding.severity() == diagnose::Finding::WARNING ? "warning"
                                                                      : "note");
  std::string cause = finding.summary();
  for (const std::string& line : finding.evidence()) cause += " " + line;
  out.set_cause(shortened(cause));
  out.set_remedy(shortened(finding.remedy()));
  return out;
}

TaskState state_of(const services::Task& task) {
  return static_cast<TaskState>(task.status().state());
}

bool is_live(const services::Task& task) {
  return state_of(task) <= TaskState::kRunning &&
         static_cast<TaskState>(task.desired()) <= TaskState::kComplete;
}

bool has_failed(const services::Task& task) {
  return state_of(task) == TaskState::kFailed || state_of(task) == TaskState::kRejected;
}

// A task that ended by itself stays on the page until another task takes its slot.
bool is_final(const services::Task& task) {
  return (has_failed(task) || state_of(task) == TaskState::kComplete) &&
         static_cast<TaskState>(task.desired()) != TaskState::kRemove;
}

class Composer {
 public:
  explicit Composer(const OverviewFacts& facts) : facts_(facts) {
    for (const common::Endpoint& each : facts.endpoints.endpoints()) {
      const std::string& owner = each.task_id().empty() ? each.service_id() : each.task_id();
      if (!owner.empty()) endpoints_of_[owner].push_back(&each);
    }
  }

  Overview compose() && {
    const std::string& self = facts_.status.node().id();
    out_.set_cluster_id(facts_.status.cluster_id());
    out_.set_node_id(self.empty() ? kLocalNodeId : self);
    add_nodes();
    add_networks();
    add_services();
    add_tasks();
    add_endpoints();
    add_paths();
    for (Overview::Route& route : measured_routes(facts_)) {
      routes_.add(std::move(route), *out_.mutable_routes());
    }
    for (Overview::Flow& flow : drawn_flows(facts_)) {
      flows_.add(std::move(flow), *out_.mutable_flows());
    }
    add_events();
    for (const Budget* each : {&nodes_, &warnings_, &networks_, &services_, &problems_, &tasks_,
                               &endpoints_, &paths_, &routes_, &flows_, &labels_}) {
      each->report(out_);
    }
    return std::move(out_);
  }

 private:
  void add_labels(const google::protobuf::Map<std::string, std::string>& labels,
                  RepeatedPtrField<Overview::Label>& list) {
    const std::map<std::string, std::string> sorted(labels.begin(), labels.end());
    size_t count = 0;
    for (const auto& [key, value] : sorted) {
      if (++count > kMaxLabels) {
        return labels_.add(label_of("...", std::to_string(sorted.size() - kMaxLabels) + " more"),
                           list);
      }
      labels_.add(label_of(key, value), list);
    }
  }

  void describe(const common::Node& node, Overview::Node& out) {
    out.set_name(shortened(node.description().hostname()));
    out.set_role(word_for(node.spec().role(), {"", "worker", "manager"}));
    out.set_availability(word_for(node.spec().availability(), {"active", "pause", "drain"}));
    out.set_address(node.addresses().data_path());
    out.set_behind_nat(!node.addresses().nat_address().empty());
    out.set_public_address(node.addresses().nat_address());
    out.set_version(shortened(node.description().version()));
    add_labels(node.spec().labels(), *out.mutable_labels());
  }

  // Without the managers' list, gossip still knows the members.
  void add_nodes() {
    const control::StatusResponse& status = facts_.status;
    const bool listed = !facts_.nodes.nodes().empty();
    std::map<std::string, Overview::Node> nodes;
    Overview::Node& self = nodes[out_.node_id()];
    for (const common::HealthWarning& warning : status.health()) {
      if (listed && warning.code() == Code::kOtherNodes) continue;
      warnings_.add(warning, *self.mutable_warnings());
    }
    for (const common::Node& node : facts_.nodes.nodes()) {
      Overview::Node& out = nodes[node.id()];
      describe(node, out);
      out.set_leader(node.manager().leader());
      out.set_state(word_for(node.status().state(), {"unknown", "ready", "down"}));
      out.set_message(shortened(node.status().message()));
      if (&out == &self) continue;  // The node's own status is more recent.
      for (const auto& warning : node.health()) warnings_.add(warning, *out.mutable_warnings());
    }
    if (!listed) describe(status.node(), self);
    if (self.name().empty()) self.set_name(shortened(facts_.hostname));
    self.set_version(status.version());
    for (const auto& member : status.members()) {
      if (!nodes.contains(member.node_id())) {
        if (listed || member.state() == "left") continue;
        Overview::Node& out = nodes[member.node_id()];
        out.set_name(shortened(member.hostname().empty() ? member.node_id() : member.hostname()));
        out.set_role("worker");
        const Result<HostPort> address = HostPort::parse(member.gossip_address());
        if (address) out.set_address(address->ip.str());
      }
      nodes[member.node_id()].set_gossip(member.state());
    }
    for (const auto& each : status.managers()) {
      const auto known = nodes.find(each.node_id());
      if (listed || known == nodes.end()) continue;
      known->second.set_role("manager");
      known->second.set_leader(each.leader());
    }
    for (auto& [id, node] : nodes) {
      node.set_id(id);
      nodes_.add(std::move(node), *out_.mutable_nodes());
    }
  }

  void add_networks() {
    for (const common::Network& network : facts_.networks.networks()) {
      const common::NetworkSpec& spec = network.spec();
      if (spec.config_only()) continue;
      Overview::Network out;
      out.set_id(network.id());
      out.set_name(spec.name());
      out.set_driver(spec.driver());
      out.set_ingress(spec.ingress());
      out.set_internal(spec.internal());
      manager::NetworkSpec options;
      options.options.insert(spec.options().begin(), spec.options().end());
      if (manager::is_encrypted(options)) {
        out.set_encryption(manager::is_by_esp(options) ? "ESP" : "tunnel");
      }
      const auto inspected = facts_.usage.find(network.id());
      for (const common::Subnet& subnet : network.subnets()) {
        Overview::Subnet& added = *out.add_subnets();
        added.set_subnet(subnet.subnet());
        if (inspected == facts_.usage.end()) continue;
        for (const common::SubnetUsage& usage : inspected->second.usage()) {
          if (usage.subnet() != subnet.subnet()) continue;
          added.set_size(usage.size());
          added.set_used(usage.used());
          added.set_free(usage.free());
        }
      }
      if (spec.ingress()) ingress_id_ = network.id();
      add_labels(spec.labels(), *out.mutable_labels());
      networks_.add(std::move(out), *out_.mutable_networks());
    }
  }

  static std::string port_text(const services::Port& port) {
    return (port.published() == 0 ? "" : std::to_string(port.published()) + ":") +
           std::to_string(port.target()) + word_for(port.protocol(), {"/tcp", "/udp", "/sctp"}) +
           (port.mode() == services::HOST ? " (host)" : "");
  }

  void add_services() {
    constexpr int kMaxPorts = 16;
    const auto verdicts = doctor::judge_each_service(facts_.services, facts_.tasks, facts_.now);
    for (const control::ServiceState& state : facts_.services.services()) {
      const services::Service& service = state.service();
      Overview::Service out;
      out.set_id(service.id());
      out.set_name(service.spec().name());
      out.set_mode(word_for(service.spec().mode(),
                            {"replicated", "global", "replicated-job", "global-job"}));
      out.set_image(shortened(service.spec().task().image()));
      out.set_wanted(state.wanted());
      out.set_running(state.running());
      out.set_completed(state.completed());
      out.set_update(word_for(service.update().state(),
                              {"", "updating", "paused", "", "rolling back", "rollback paused"}));
      for (const services::Port& port : service.ports()) {
        if (out.ports_size() < kMaxPorts) out.add_ports(port_text(port));
      }
      if (const int more = service.ports_size() - kMaxPorts; more > 0) {
        out.add_ports(std::to_string(more) + " more");
      }
      const manager::ServiceLabels labels = settings::service_labels_of(service.spec());
      for (const Ip& address : labels.floating) out.add_floating_ips(address.str());
      out.set_next_run(cli::next_run_text(service));
      std::set<std::string> networks;
      for (const auto& use : service.spec().task().networks()) networks.insert(use.network_id());
      for (const common::Endpoint* vip : endpoints_of_[service.id()]) {
        networks.insert(vip->network_id());
        out.mutable_addresses()->MergeFrom(vip->addresses());
      }
      const auto is_ingress = [](const auto& port) { return port.mode() == services::INGRESS; };
      if (!ingress_id_.empty() && std::ranges::any_of(service.ports(), is_ingress)) {
        networks.insert(ingress_id_);
      }
      out.mutable_network_ids()->Add(networks.begin(), networks.end());
      add_labels(service.spec().labels(), *out.mutable_labels());
      const auto stack = service.spec().labels().find(kStackLabel);
      if (stack != service.spec().labels().end()) out.set_stack(shortened(stack->second));
      const doctor::ServiceVerdict& verdict = verdicts.at(service.id());
      for (const auto& finding : verdict.findings) {
        problems_.add(problem_of(finding), *out.mutable_problems());
      }
      looping_.insert(verdict.looping_tasks.begin(), verdict.looping_tasks.end());
      services_.add(std::move(out), *out_.mutable_services());
    }
  }

  Overview::Task task_of(const services::Task& task, const services::Task* previous) {
    Overview::Task out;
    out.set_id(task.id());
    out.set_service_id(task.service_id());
    out.set_node_id(task.node_id());
    out.set_slot(task.slot());
    out.set_state(std::string(manager::name_of(state_of(task))));
    out.set_message(shortened(task.status().message()));
    out.set_since(task.status().at() / kNanosPerMilli);
    out.set_looping(looping_.contains(task.id()));
    for (const common::Endpoint* endpoint : endpoints_of_[task.id()]) {
      out.mutable_addresses()->MergeFrom(endpoint->addresses());
    }
    if (previous != nullptr && has_failed(*previous)) {
      const std::string& message = previous->status().message();
      out.set_last_error(message.empty() ? "the task failed" : shortened(message));
    }
    return out;
  }

  void add_tasks() {
    using Slot = std::tuple<std::string_view, uint32_t, std::string_view>;
    std::map<Slot, std::vector<const services::Task*>> slots;
    for (const control::ListedTask& listed : facts_.tasks.tasks()) {
      const services::Task& task = listed.task();
      const std::string_view node = task.slot() == 0 ? task.node_id() : std::string_view();
      slots[Slot(task.service_id(), task.slot(), node)].push_back(&task);
    }
    std::vector<Overview::Task> current;
    for (auto& [slot, tasks] : slots) {
      std::ranges::sort(tasks, std::greater(), [](const services::Task* task) {
        return std::pair(task->created_at(), task->version());
      });
      for (size_t i = 0; i < tasks.size(); ++i) {
        if (!is_live(*tasks[i]) && (i != 0 || !is_final(*tasks[i]))) continue;
        current.push_back(task_of(*tasks[i], i + 1 < tasks.size() ? tasks[i + 1] : nullptr));
      }
    }
    // If the list must be cut, the tasks that need attention stay.
    std::ranges::stable_partition(current, [](const Overview::Task& task) {
      return task.looping() || (task.state() != "running" && task.state() != "complete");
    });
    for (Overview::Task& task : current) tasks_.add(std::move(task), *out_.mutable_tasks());
  }

  // A worker cannot list tasks, so the endpoints of its tasks stand in for them.
  void add_endpoints() {
    const bool has_tasks = !facts_.tasks.tasks().empty();
    for (const common::Endpoint& endpoint : facts_.endpoints.endpoints()) {
      if (endpoint.network_id() == ingress_id_) continue;
      if (endpoint.task_id().empty() ? !endpoint.service_id().empty() : has_tasks) continue;
      Overview::Endpoint out;
      out.set_id(endpoint.id());
      out.set_name(endpoint.spec().name());
      out.set_network_id(endpoint.network_id());
      out.set_node_id(endpoint.node_id().empty() ? out_.node_id() : endpoint.node_id());
      *out.mutable_addresses() = endpoint.addresses();
      endpoints_.add(std::move(out), *out_.mutable_endpoints());
    }
  }

  // Both ends report a broken path. The map shows it once, with the directions of both reports.
  void add_paths() {
    using Key = std::tuple<std::string, std::string, std::string, int>;
    struct Merged {
      const agent::Path* path = nullptr;
      bool forward = false;  // from the lower ID to the higher one
      bool backward = false;
    };
    std::map<Key, Merged> broken;
    for (const agent::ListPathsResponse& report : facts_.paths) {
      for (const agent::Path& path : report.paths()) {
        if (path_code(path.state()).empty()) continue;
        const auto [low, high] = std::minmax(report.node_id(), path.peer_id());
        Merged& merged = broken[Key(low, high, path.port(), path.state())];
        if (merged.path == nullptr) merged.path = &path;
        if (path.direction() == agent::Path::UNDETERMINED) continue;
        const bool both = path.direction() == agent::Path::BOTH;
        const bool forward =
            (path.direction() == agent::Path::OUTBOUND) == (report.node_id() == low);
        merged.forward = merged.forward || both || forward;
        merged.backward = merged.backward || both || !forward;
      }
    }
    for (const auto& [key, merged] : broken) {
      const bool reversed = merged.backward && !merged.forward;
      Overview::BrokenPath out;
      out.set_from_id(reversed ? std::get<1>(key) : std::get<0>(key));
      out.set_to_id(reversed ? std::get<0>(key) : std::get<1>(key));
      out.set_direction(
          word_for(int{merged.forward} + int{merged.backward}, {"unknown", "one-way", "both"}));
      out.set_port(merged.path->port());
      const bool filtered = merged.path->dropped_here() || merged.path->dropped_by_peer();
      out.set_code(filtered ? WarningCode(Code::kSourceFilterDrops).name()
                            : path_code(merged.path->state()));
      out.set_detail(shortened(merged.path->detail()));
      out.set_since(merged.path->since_unix_ms());
      paths_.add(std::move(out), *out_.mutable_paths());
    }
  }

  // The other events are too frequent to read, and those of `exec` contain command lines.
  static bool is_worth_showing(const events::Record& record) {
    if (record.type == "image" || record.type == "volume") return false;
    if (record.type == "network") return !record.action.ends_with("connect");
    if (record.type != "container") return true;
    return record.action == "start" || record.action == "die" || record.action == "oom" ||
           record.action.starts_with("health_status");
  }

  void add_events() {
    const auto& records = facts_.events.records;
    for (size_t i = records.size(); i-- > 0 && out_.events_size() < kMaxEvents;) {
      const events::Record& record = *records[i];
      if (!is_worth_showing(record)) continue;
      Overview::Event out;
      out.set_number(facts_.events.first + i);
      out.set_time(record.time.nanoseconds / kNanosPerMilli);
      out.set_type(record.type);
      out.set_action(shortened(record.action));
      for (const auto& [key, value] : record.attributes) {
        if (key == "name") {
          out.set_name(shortened(value));
        } else if (record.type != "container" || key == "exitCode") {
          *out.add_attributes() = label_of(key, value);
        }
      }
      events_.add(std::move(out), *out_.mutable_events());
    }
  }

  const OverviewFacts& facts_;
  std::map<std::string, std::vector<const common::Endpoint*>> endpoints_of_;  // by task or service
  std::string ingress_id_;
  std::set<std::string> looping_;  // task IDs
  Overview out_;
  // These add up to 4,000 KiB. A task takes about 130 bytes.
  Budget nodes_{"nodes", 512};
  Budget warnings_{"warnings", 384};
  Budget networks_{"networks", 256};
  Budget services_{"services", 512};
  Budget problems_{"findings", 192};
  Budget tasks_{"tasks", 1280};
  Budget endpoints_{"endpoints", 256};
  Budget paths_{"broken paths", 128};
  Budget routes_{"routes", 96};
  Budget flows_{"flows", 64};
  Budget labels_{"labels", 256};
  Budget events_{"events", 128};
};

}  // namespace

std::vector<std::string> nodes_with_broken_paths(const control::ListNodesResponse& nodes) {
  std::multimap<size_t, std::string, std::greater<>> by_length;
  for (const common::Node& node : nodes.nodes()) {
    size_t length = 0;
    for (const common::HealthWarning& warning : node.health()) {
      for (const int state : {agent::Path::BROKEN, agent::Path::MTU_BLACK_HOLE,
                              agent::Path::TCP_CORRUPTED, agent::Path::LOSSY}) {
        if (warning.code() == path_code(state)) length += warning.cause().size();
      }
      if (warning.code() == Code::kSourceFilterDrops) length += warning.cause().size();
    }
    if (length != 0) by_length.emplace(length, node.id());
  }
  std::vector<std::string> ids;
  ids.reserve(by_length.size());
  for (const auto& entry : by_length) ids.push_back(entry.second);
  return ids;
}

diagnose::GetOverviewResponse compose_overview(const OverviewFacts& facts) {
  return Composer(facts).compose();
}

}  // namespace shoal::diagnose

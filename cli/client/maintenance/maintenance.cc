#include "cli/client/maintenance/maintenance.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <thread>

#include "base/runtime/standard_streams.h"
#include "cli/client/cluster/node_commands.h"
#include "cli/client/maintenance/drain_progress.h"
#include "cli/client/maintenance/rebalance_progress.h"
#include "cli/client/terminal/interruption.h"
#include "cli/client/terminal/painter.h"
#include "cli/move/command.h"
#include "proto/agent_host.pb.h"

namespace shoal::cli {
namespace {

constexpr std::chrono::milliseconds kHandoverPollInterval{250};
// Long enough for an election, and for a restart of the local daemon.
constexpr Duration kMaxOutage = std::chrono::minutes(1);
constexpr int kMaxNamedContainers = 10;
constexpr std::string_view kWaitAgain = "Run the same command again to wait for it.";

Instant monotonic_now() {
  return Instant{std::chrono::steady_clock::now().time_since_epoch().count()};
}

void warn_user(const std::string& text) {
  std::fprintf(stderr, "WARNING: %s\n", escape_line(text).c_str());
}

// Paints what `look` reports until that is done.
Result<HandoverReport> watch_handovers(const Client& client, bool quiet,
                                       const std::function<Result<HandoverReport>(Client&)>& look) {
  Painter painter;
  for (Instant answered = monotonic_now();; std::this_thread::sleep_for(kHandoverPollInterval)) {
    Client fresh(client.socket(), client.timeout_seconds());
    Result<HandoverReport> report = look(fresh);
    // A notice marks the answer of a manager without a quorum, which may be out of date.
    if (!fresh.notice().empty()) report = unavailable(fresh.notice());
    if (report) {
      answered = monotonic_now();
      if (!quiet) painter.paint(report->lines);
      if (report->done) return report;
      continue;
    }
    const ErrorClass code = report.error().code;
    if (code != ErrorClass::kUnavailable && code != ErrorClass::kDeadlineExceeded) return report;
    if (monotonic_now() - answered > kMaxOutage) {
      return report.error().wrap("the operation continues, but its progress is unknown");
    }
  }
}

// Adds the tasks of the services to `tasks`. Removed services are ignored.
Status add_tasks_of(Client& client, const std::set<std::string>& services,
                    std::vector<control::ListedTask>& tasks) {
  for (const std::string& service : services) {
    control::ListTasksRequest request;
    request.set_service(service);
    const auto listed = client.call(kListTasks, request);
    if (!listed && listed.error().code == ErrorClass::kNotFound) continue;
    if (!listed) return listed.error();
    tasks.insert(tasks.end(), listed->tasks().begin(), listed->tasks().end());
  }
  return ok_status();
}

Result<SlotTasks> slots_of_node(Client& client, const std::string& node_id,
                                std::set<std::string> services) {
  control::ListTasksRequest request;
  request.set_node(node_id);
  const auto own = SHOAL_TRY(client.call(kListTasks, request));
  for (const control::ListedTask& task : own.tasks()) services.insert(task.task().service_id());
  std::vector<control::ListedTask> tasks;
  SHOAL_TRY(add_tasks_of(client, services, tasks));
  // Only the node's list has the stopping tasks of removed services.
  for (const control::ListedTask& task : tasks) services.erase(task.task().service_id());
  for (const control::ListedTask& task : own.tasks()) {
    if (services.contains(task.task().service_id())) tasks.push_back(task);
  }
  return group_by_slot(std::move(tasks));
}

std::string container_warning(Client& client, const common::Node& node) {
  if (node.status().state() == common::NODE_STATE_DOWN) return "";
  const std::string& host = node.description().hostname();
  control::CallNodeRequest request;
  request.set_node_id(node.id());
  request.set_method(kListStandaloneContainers.name);
  const auto answer = client.call(kCallNode, request);
  agent::ListStandaloneContainersResponse found;
  if (!answer || !found.ParseFromString(answer->response())) {
    const std::string cause = answer ? "malformed answer" : answer.error().message;
    return "cannot list the containers of node " + host + " (" + cause +
           "): check them with `shoal ps` on that node";
  }
  if (found.names().empty()) return "";
  std::string text = "a drain moves only tasks, and these containers still run on node " + host;
  for (int i = 0; i < std::min(found.names_size(), kMaxNamedContainers); ++i) {
    text += (i == 0 ? ": " : ", ") + found.names(i);
  }
  const int more = found.names_size() - kMaxNamedContainers;
  return more > 0 ? text + " and " + std::to_string(more) + " more" : text;
}

class MaintenanceExecutor {
 public:
  MaintenanceExecutor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const NodeActivateCommand& command) {
    return set_availability(command.node, "active");
  }

  Status operator()(const NodeDrainCommand& command) {
    if (!command.wait) return set_availability(command.node, "drain");
    control::InspectNodeRequest inspect;
    inspect.set_node(command.node);
    common::Node node = SHOAL_TRY(client_.call(kInspectNode, inspect)).node();
    inspect.set_node(node.id());
    DrainProgress progress;
    // Tasks that move before the first poll must be listed too.
    progress.look(node, SHOAL_TRY(slots_of_node(client_, node.id(), {})), monotonic_now());
    const auto listed = SHOAL_TRY(client_.call(kListServices, control::ListServicesRequest()));
    progress.set_monitor(longest_monitor(listed, progress.services()));
    progress.set_unreplaced(unreplaced_services(listed));
    if (command.allow_outage) progress.allow_outage();
    SHOAL_TRY(set_availability(command.node, "drain"));
    const Interruption interruption(kWaitAgain);
    flush();
    std::string quorum;
    std::optional<Instant> done_at;
    const auto look = [&](Client& client) -> Result<HandoverReport> {
      node = SHOAL_TRY(client.call(kInspectNode, inspect)).node();
      if (node.spec().availability() != common::AVAILABILITY_DRAIN) {
        return conflict("the drain was canceled, because another request changed the " +
                        ("availability of node " + node.description().hostname()));
      }
      const SlotTasks slots = SHOAL_TRY(slots_of_node(client, node.id(), progress.services()));
      HandoverReport report = progress.look(node, slots, monotonic_now());
      if (!report.done || report.error) return report;
      quorum = quorum_warning(node, SHOAL_TRY(list_nodes(client)));
      // After an election, the other managers count as unreachable for a moment.
      if (!done_at) done_at = monotonic_now();
      report.done = quorum.empty() || monotonic_now() - *done_at >= kDrainSettleTime;
      return report;
    };
    const HandoverReport end = SHOAL_TRY(watch_handovers(client_, output_.quiet, look));
    for (const std::string& warning : end.warnings) warn_user(warning);
    if (end.error) return *end.error;
    const std::string containers = container_warning(client_, node);
    if (!containers.empty()) warn_user(containers);
    if (!quorum.empty() && !command.allow_outage) return outage_error(conflict(quorum));
    if (!quorum.empty()) warn_user(quorum);
    if (output_.quiet) return ok_status();
    const bool safe = containers.empty() && quorum.empty() && end.warnings.empty();
    out_ += "Node " + node.description().hostname() + " is drained" +
            (safe ? " and can be switched off.\n" : ".\n");
    return ok_status();
  }

  Status operator()(const ServiceMoveCommand& command) { return moves::execute(client_, command); }

  Status operator()(const NetworkUpdateCommand& command) {
    control::UpdateNetworkRequest request;
    request.set_network(command.network);
    request.mutable_options()->insert(command.options.begin(), command.options.end());
    if (command.attachable) request.set_attachable(*command.attachable);
    request.mutable_add_subnets()->Add(command.subnet_add.begin(), command.subnet_add.end());
    request.mutable_add_labels()->insert(command.label_add.begin(), command.label_add.end());
    request.mutable_remove_labels()->Add(command.label_rm.begin(), command.label_rm.end());
    request.set_force(command.force);
    const auto begun = SHOAL_TRY(client_.call(kUpdateNetwork, request));
    for (const std::string& warning : begun.warnings()) warn_user(warning);

    const Interruption interruption(kWaitAgain);
    request.set_network(begun.network().id());
    request.set_follow(begun.network().update().id());
    const auto look = [&request](Client& client) -> Result<HandoverReport> {
      const auto answer = SHOAL_TRY(client.call(kUpdateNetwork, request));
      HandoverReport report;
      report.done = answer.done();
      if (!report.done) report.lines.push_back(answer.progress());
      report.warnings.assign(answer.warnings().begin(), answer.warnings().end());
      return report;
    };
    // Labels and --attachable are stored by now, and the wait only lets the nodes hear of them.
    const bool needs_nodes = !command.options.empty() || !command.subnet_add.empty();
    const auto end = watch_handovers(client_, output_.quiet || !needs_nodes, look);
    if (needs_nodes) {
      if (!end) return end.error();
      for (const std::string& warning : end->warnings) warn_user(warning);
    }
    out_ += command.network + "\n";
    return ok_status();
  }

  Status operator()(const ServiceRebalanceCommand& command) {
    control::RebalanceServicesRequest request;
    request.mutable_services()->Add(command.services.begin(), command.services.end());
    request.set_dry_run(command.dry_run);
    const auto nodes = SHOAL_TRY(list_nodes(client_));
    const auto plan = SHOAL_TRY(client_.call(kRebalanceServices, request));
    out_ += output_.json && !output_.quiet ? rebalance_plan_json(plan)
                                           : rebalance_plan_text(plan, nodes, command.dry_run);
    if (command.dry_run || command.detach || plan.moves().empty()) return ok_status();
    const Interruption interruption(kWaitAgain);
    flush();
    return follow_moves(plan);
  }

 private:
  static Result<control::ListNodesResponse> list_nodes(Client& client) {
    return client.call(kListNodes, control::ListNodesRequest());
  }

  static std::set<std::string> unreplaced_services(const control::ListServicesResponse& listed) {
    std::set<std::string> ids;
    for (const control::ServiceState& state : listed.services()) {
      if (may_stay_unreplaced(state.service())) ids.insert(state.service().id());
    }
    return ids;
  }

  static Duration longest_monitor(const control::ListServicesResponse& listed,
                                  const std::set<std::string>& services) {
    Duration longest{};
    for (const control::ServiceState& state : listed.services()) {
      if (!services.contains(state.service().id())) continue;
      longest = std::max(longest, Duration(state.service().spec().update().monitor()));
    }
    return longest;
  }

  Status follow_moves(const control::RebalanceServicesResponse& plan) {
    std::set<std::string> services;
    for (const auto& move : plan.moves()) services.insert(move.service_id());
    std::optional<RebalanceProgress> progress;
    const auto look = [&](Client& client) -> Result<HandoverReport> {
      if (!progress) {
        const auto listed = SHOAL_TRY(client.call(kListServices, control::ListServicesRequest()));
        progress.emplace(plan, longest_monitor(listed, services));
      }
      std::set<std::string> down;
      const auto nodes = SHOAL_TRY(list_nodes(client));
      for (const common::Node& node : nodes.nodes()) {
        if (node.status().state() == common::NODE_STATE_DOWN) down.insert(node.id());
      }
      std::vector<control::ListedTask> tasks;
      SHOAL_TRY(add_tasks_of(client, services, tasks));
      return progress->look(group_by_slot(std::move(tasks)), down, monotonic_now());
    };
    const HandoverReport end =
        SHOAL_TRY(watch_handovers(client_, output_.quiet || output_.json, look));
    return end.error ? Status(*end.error) : ok_status();
  }

  Status set_availability(const std::string& node, const char* availability) {
    NodeUpdateCommand update;
    update.node = node;
    update.availability = availability;
    return update_node(client_, update, out_);
  }

  void flush() {
    std::fputs(escape_text(out_).c_str(), stdout);
    (void)flush_standard_output();
    out_.clear();
  }

  Client& client_;
  const Output& output_;
  std::string& out_;
};

}  // namespace

Status execute_maintenance_command(Client& client, const Output& output,
                                   const MaintenanceCommand& command, std::string& out) {
  return std::visit(MaintenanceExecutor(client, output, out), command);
}

}  // namespace shoal::cli

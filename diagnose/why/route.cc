#include <set>

#include "diagnose/doctor/applications.h"
#include "diagnose/routes.h"
#include "diagnose/why/application.h"
#include "diagnose/why/party.h"
#include "diagnose/why/walk.h"
#include "diagnose/why/waves.h"
#include "model/quote.h"

namespace shoal::diagnose::why {
namespace {

Result<Report> from_workload(const Directory& directory, const Located& source,
                             const Destination& destination) {
  const std::string label = label_of(source.workload);
  const std::string node = directory.hostname(source.node_id);
  Report out;
  if (source.unexamined.empty()) {
    out = SHOAL_TRY(walk_from_workload(directory, source, destination));
  } else if (const std::string down = directory.down_evidence(source.node_id); !down.empty()) {
    add_hop(out, node_down(node, label, down));
  } else {
    return unavailable("cannot examine " + label + " on " + node + " (" + source.unexamined +
                       "): run this command on " + node);
  }
  out.set_source(label + " on " + node);
  return out;
}

Result<Report> from_service(const Directory& directory, const Catalog::Service& service,
                            const Reference& source, const Destination& destination) {
  std::string only_node;
  if (!source.node.empty()) only_node = SHOAL_TRY(directory.find_node(source.node));
  std::set<std::string> seen;
  std::vector<control::ListedTask> tasks;
  for (control::ListedTask& task : directory.tasks_of(service)) {
    const std::string& node = task.task().node_id();
    if (!is_started(task) || (!only_node.empty() && node != only_node)) continue;
    if (seen.insert(node).second) tasks.push_back(std::move(task));
  }
  if (tasks.empty() && !only_node.empty()) {
    return not_found("service " + service.name() + " has no running task on " + source.node);
  }
  if (tasks.empty()) {
    Report out;
    out.set_source("service " + service.name());
    add_hop(out, no_healthy_task(directory, service));
    explain_ended_source(directory, service, destination, out);
    return out;
  }
  // A task on a node that is down sends nothing, so it matters only if there is no other.
  const auto is_down = [&](const control::ListedTask& each) {
    return !directory.down_evidence(each.task().node_id()).empty();
  };
  if (!std::ranges::all_of(tasks, is_down)) std::erase_if(tasks, is_down);
  std::ranges::stable_partition(
      tasks, [&](const auto& each) { return each.task().node_id() == directory.self(); });
  std::vector<std::string> hostnames;
  hostnames.reserve(tasks.size());
  for (const control::ListedTask& task : tasks) hostnames.push_back(task.node());
  return walk_each_node("source", hostnames, [&](size_t i) {
    return from_workload(directory, locate_tasks(directory, {tasks[i]}).front(), destination);
  });
}

Result<Report> from_outside(const Directory& directory, const Reference& source,
                            const Destination& destination) {
  Report out = SHOAL_TRY(walk_from_outside(directory, source.address, destination));
  out.set_source(source.address ? "the outside address " + source.name : "outside");
  return out;
}

// An outside client may have the same address as a container, which then hides that client.
void warn_of_hidden_client(const Directory& directory, const Reference& source,
                           const Destination& destination, Report& out) {
  if (!source.address || out.has_cause() || out.has_warning()) return;
  if (!destination.address && !directory.find_node(destination.name).ok()) return;
  const Result<Report> outside = from_outside(directory, source, destination);
  if (!outside || outside->cause().code() != Code::kRouteOverlap) return;
  Finding& warning = *out.mutable_warning();
  warning = outside->cause();
  warning.set_severity(Finding::WARNING);
  warning.add_evidence("This applies only if you mean a client outside the cluster, and not " +
                       out.source() + ", which has the same address");
}

Result<Report> from_source(const Directory& directory, const Reference& source,
                           const Destination& destination) {
  if (source.is_plain_name() && source.name == "outside") {
    return from_outside(directory, source, destination);
  }
  const Catalog::Service* service =
      source.address ? directory.service_with_vip(source.name) : directory.service(source.name);
  if (!source.allows(Reference::Kind::kService)) service = nullptr;
  std::vector<Located> workloads = SHOAL_TRY(find_workloads(directory, source, directory.self()));
  if (service != nullptr) {
    std::erase_if(workloads, [&](const Located& each) { return each.by_prefix || source.address; });
    if (workloads.empty()) return from_service(directory, *service, source, destination);
    return ambiguity(directory, source.name, workloads, {"service/" + service->name()});
  }
  if (workloads.size() > 1) return ambiguity(directory, source.name, workloads, {});
  if (workloads.size() == 1) {
    Report out = SHOAL_TRY(from_workload(directory, workloads.front(), destination));
    warn_of_hidden_client(directory, source, destination, out);
    return out;
  }
  if (source.address) {
    const std::optional<std::string> node = directory.node_of_endpoint(source.name);
    if (!node) return from_outside(directory, source, destination);
    return unavailable("cannot examine " + source.name + " from here: run this command on " +
                       directory.hostname(*node));
  }
  std::string message = "no such container, endpoint, service or task: " + quote_input(source.name);
  if (!source.node.empty()) message += " on " + quote_input(source.node);
  if (!directory.limitation().empty()) message += " (" + directory.limitation() + ")";
  const std::vector<std::string> similar = near_names(directory, source.name);
  if (!similar.empty()) message += "; did you mean " + quote_input(similar.front()) + "?";
  return not_found(message);
}

// The nodes word some findings as clauses, which also serve as the details of hops.
void make_sentence(const Directory& directory, std::string& text) {
  const std::string word = text.substr(0, text.find(' '));
  const bool is_name =
      word == "shoald" || directory.find_node(word).ok() ||
      !std::ranges::all_of(word, [](char c) { return c == '-' || (c >= 'a' && c <= 'z'); });
  if (!is_name) text = capitalized(std::move(text));
  if (!text.empty() && !text.ends_with('.') && !text.ends_with('?')) text += '.';
}

Result<Report> explain_path(const diagnose::ExplainPathRequest& request, api::Caller& caller) {
  const Reference source = SHOAL_TRY(parse_source(request.source()));
  const Destination destination = SHOAL_TRY(parse_destination(request.destination()));
  const Directory directory = SHOAL_TRY(Directory::load(caller));
  Report out = SHOAL_TRY(from_source(directory, source, destination));
  out.set_destination(request.destination() +
                      (out.destination().empty() ? "" : " (" + out.destination() + ")"));
  explain_by_node_warnings(directory, out);
  if (out.has_cause()) out.clear_warning();
  if (out.has_cause() || out.has_warning()) {
    Finding& cause = out.has_cause() ? *out.mutable_cause() : *out.mutable_warning();
    make_sentence(directory, *cause.mutable_summary());
    make_sentence(directory, *cause.mutable_remedy());
    for (std::string& line : *cause.mutable_evidence()) make_sentence(directory, line);
    doctor::advise_projects(directory.caller(), std::array{&cause});
    doctor::quote_logs(directory.caller(), std::array{&cause}, true);
  }
  return out;
}

}  // namespace
}  // namespace shoal::diagnose::why

namespace shoal::diagnose {

void add_why_route(api::BlockingRoutes& routes) {
  routes.add(rpc::kExplainPath, &why::explain_path);
}

}  // namespace shoal::diagnose

#include "diagnose/why/lookup.h"

#include <algorithm>
#include <set>

#include "base/codec/text.h"
#include "diagnose/verdict/why/report.h"
#include "model/quote.h"
#include "model/services.h"

namespace shoal::diagnose::why {
namespace {

using agent::Workload;
using manager::TaskState;

// A container without an overlay endpoint can be found only by asking every node.
constexpr size_t kMaxSearchedNodes = 128;
constexpr std::chrono::milliseconds kSearchTimeout{1000};
constexpr size_t kMinTaskPrefix = 4;

bool is_exact(const Workload& workload, const Reference& reference) {
  return reference.address || workload.name() == reference.name ||
         workload.id() == reference.name ||
         std::ranges::any_of(workload.endpoints(),
                             [&](const auto& each) { return each.name() == reference.name; });
}

bool has_exact(const std::vector<Located>& found) {
  return std::ranges::any_of(found, [](const Located& each) { return !each.by_prefix; });
}

const common::Endpoint* recorded_endpoint(const Directory& directory, const Reference& reference,
                                          const std::string& node_id) {
  for (const common::Endpoint& endpoint : directory.endpoints()) {
    if (endpoint.node_id() != node_id) continue;
    if (reference.address ? has_address(endpoint, reference.name)
                          : endpoint.spec().name() == reference.name) {
      return &endpoint;
    }
  }
  return nullptr;
}

void search_nodes(const Directory& directory, const Reference& reference,
                  const std::vector<std::string>& nodes, Duration timeout,
                  std::vector<Located>& out) {
  agent::DescribeWorkloadRequest request;
  *(reference.address ? request.mutable_address() : request.mutable_reference()) = reference.name;
  std::vector<api::Pending<agent::DescribeWorkloadResponse>> answers;
  answers.reserve(nodes.size());
  for (const std::string& node : nodes) {
    answers.push_back(directory.ask(node, rpc::kDescribeWorkload, request, timeout));
  }
  for (size_t i = 0; i < nodes.size(); ++i) {
    const auto answer = answers[i].get();
    if (answer) {
      for (const Workload& workload : answer->workloads()) {
        if (reference.kind == Reference::Kind::kTask && workload.kind() != Workload::TASK) continue;
        out.push_back({nodes[i], workload, "", !is_exact(workload, reference)});
      }
    } else if (const common::Endpoint* known = recorded_endpoint(directory, reference, nodes[i])) {
      out.push_back(from_endpoint(directory, *known));
      out.back().unexamined = answer.error().message;
      out.back().node_silent = directory.means_silence(answer.error());
    }
  }
}

// Matches "web.1" and a prefix of a task's ID. A full name is also the name of the container.
std::vector<control::ListedTask> matching_tasks(const Directory& directory,
                                                const std::string& name) {
  std::vector<control::ListedTask> out;
  if (!directory.has_leader()) {
    for (const common::Endpoint& endpoint : directory.endpoints()) {
      const std::string& id = endpoint.task_id();
      const bool matches = endpoint.spec().name() == std::string(name).append(".").append(id) ||
                           (name.size() >= kMinTaskPrefix && id.starts_with(name));
      if (id.empty() || !matches || (!out.empty() && out.back().task().id() == id)) continue;
      out.resize(1);
      out.back().mutable_task()->set_id(id);
      out.back().mutable_task()->set_node_id(endpoint.node_id());
    }
    return out;
  }
  const size_t dot = name.rfind('.');
  if (dot == std::string::npos) {
    if (name.size() < kMinTaskPrefix) return out;
    control::ListTasksRequest request;
    request.set_id_prefix(name);
    const auto listed = directory.caller().call(rpc::kListTasks, request, kSearchTimeout);
    if (!listed) return out;
    std::ranges::copy_if(listed->tasks(), std::back_inserter(out),
                         [&](const auto& each) { return each.task().id().starts_with(name); });
  } else if (const Catalog::Service* const service = directory.service(name.substr(0, dot))) {
    for (const control::ListedTask& task : directory.tasks_of(*service)) {
      if (short_name_of(task) != name) continue;
      // During an update, the newest task of a slot may still wait for the old one to stop.
      if (out.empty() || (is_started(task) && !is_started(out.front()))) out = {task};
    }
  }
  return out;
}

}  // namespace

bool has_address(const common::Endpoint& endpoint, const std::string& address) {
  return std::ranges::any_of(endpoint.addresses(), [&](const std::string& each) {
    return without_length(each) == address;
  });
}

std::string label_of(const Workload& workload) {
  if (workload.kind() == Workload::TASK) {
    const std::string suffix = "." + workload.task_id();
    const std::string& name = workload.name();
    return "task " + (name.ends_with(suffix) ? name.substr(0, name.size() - suffix.size()) : name);
  }
  // The record of an endpoint does not say whether it belongs to a container.
  if (workload.state().empty()) return "workload " + workload.name();
  return (workload.kind() == Workload::CONTAINER ? "container " : "endpoint ") + workload.name();
}

bool is_started(const control::ListedTask& task) {
  const auto state = static_cast<TaskState>(task.task().status().state());
  return state == TaskState::kStarting || state == TaskState::kRunning;
}

std::string short_name_of(const control::ListedTask& task) {
  const uint32_t slot = task.task().slot();
  return task.service() + "." + (slot != 0 ? std::to_string(slot) : task.task().node_id());
}

Located from_endpoint(const Directory& directory, const common::Endpoint& endpoint) {
  Located out{endpoint.node_id(), {}, "its node was not asked"};
  out.workload.set_kind(endpoint.task_id().empty() ? Workload::ENDPOINT : Workload::TASK);
  out.workload.set_id(endpoint.id());
  out.workload.set_name(endpoint.spec().name());
  out.workload.set_task_id(endpoint.task_id());
  out.workload.set_service_id(endpoint.service_id());
  for (const common::Endpoint& each : directory.endpoints()) {
    const Catalog::Network* const network = directory.network(each.network_id());
    if (each.node_id() != endpoint.node_id() || each.spec().name() != endpoint.spec().name() ||
        network == nullptr) {
      continue;
    }
    agent::WorkloadEndpoint& added = *out.workload.add_endpoints();
    added.set_name(each.spec().name());
    added.set_network_id(network->id());
    added.set_network_name(network->name());
    added.set_driver("overlay");
    added.set_ingress(network->ingress());
    *added.mutable_addresses() = each.addresses();
    *added.mutable_aliases() = each.spec().aliases();
  }
  return out;
}

std::vector<Located> locate_tasks(const Directory& directory,
                                  const std::vector<control::ListedTask>& tasks) {
  std::vector<api::Pending<agent::DescribeWorkloadResponse>> answers;
  for (const control::ListedTask& task : tasks) {
    agent::DescribeWorkloadRequest request;
    request.set_task_id(task.task().id());
    answers.push_back(
        directory.ask(task.task().node_id(), rpc::kDescribeWorkload, request, kReadTimeout));
  }
  std::vector<Located> out;
  for (size_t i = 0; i < tasks.size(); ++i) {
    const services::Task& task = tasks[i].task();
    const auto answer = answers[i].get();
    Located& located = out.emplace_back();
    if (answer && !answer->workloads().empty()) {
      located = {task.node_id(), answer->workloads(0)};
      continue;
    }
    for (const common::Endpoint& endpoint : directory.endpoints()) {
      if (endpoint.task_id() == task.id()) located = from_endpoint(directory, endpoint);
    }
    located.node_id = task.node_id();
    located.unexamined = answer ? "" : answer.error().message;
    located.workload.set_kind(Workload::TASK);
    located.workload.set_id(task.id());
    located.workload.set_name(short_name_of(tasks[i]));
    located.workload.set_service_name(tasks[i].service());
    located.workload.set_state(
        std::string(manager::name_of(static_cast<TaskState>(task.status().state()))));
  }
  return out;
}

Result<std::vector<Located>> find_workloads(const Directory& directory, const Reference& reference,
                                            const std::string& near) {
  std::vector<Located> out;
  if (!reference.allows(Reference::Kind::kContainer) && !reference.allows(Reference::Kind::kTask)) {
    return out;
  }
  const bool pinned = !reference.node.empty();
  std::string first = near;
  if (pinned) first = SHOAL_TRY(directory.find_node(reference.node));
  search_nodes(directory, reference, {first}, kReadTimeout, out);

  if (!has_exact(out) && !reference.address && reference.allows(Reference::Kind::kTask)) {
    for (Located& task : locate_tasks(directory, matching_tasks(directory, reference.name))) {
      task.by_prefix = reference.name.find('.') == std::string::npos &&
                       task.workload.task_id() != reference.name;
      if (!pinned || task.node_id == first) out.push_back(std::move(task));
    }
  }
  if (!has_exact(out) && !pinned) {
    std::vector<std::string> nodes;
    for (const Catalog::Node& node : directory.catalog().nodes()) {
      if (node.id() != first && recorded_endpoint(directory, reference, node.id()) != nullptr) {
        nodes.push_back(node.id());
      }
    }
    // Every host has the same bridge addresses, so an address is not searched on other nodes.
    const bool everywhere = nodes.empty() && !reference.address;
    if (everywhere) nodes = directory.examinable_nodes();
    std::erase(nodes, first);
    nodes.resize(std::min(nodes.size(), kMaxSearchedNodes));
    search_nodes(directory, reference, nodes, everywhere ? kSearchTimeout : kReadTimeout, out);
  }
  if (has_exact(out)) std::erase_if(out, [](const Located& each) { return each.by_prefix; });
  return out;
}

Error ambiguity(const Directory& directory, const std::string& name,
                const std::vector<Located>& workloads, std::vector<std::string> other_choices) {
  constexpr size_t kShortId = 12;
  for (const Located& each : workloads) {
    const auto namesakes = std::ranges::count_if(workloads, [&](const Located& other) {
      return other.node_id == each.node_id && other.workload.name() == each.workload.name();
    });
    const Workload& workload = each.workload;
    std::string choice = workload.kind() == Workload::TASK ? "task/" : "container/";
    choice += namesakes > 1 ? workload.id().substr(0, kShortId) : workload.name();
    other_choices.push_back(shell_word(choice + "@" + directory.hostname(each.node_id)));
  }
  return invalid_argument(quote_input(name) + " is ambiguous: use one of " +
                          list_text(other_choices));
}

bool is_near(std::string_view tried, std::string_view known) {
  if (tried == known) return false;
  // Stacks and Compose put the project's name before that of a service.
  if (known.size() > tried.size() && known.ends_with(tried)) {
    const char separator = known[known.size() - tried.size() - 1];
    if (separator == '_' || separator == '-') return true;
  }
  const size_t longest = std::max(tried.size(), known.size());
  while (!tried.empty() && !known.empty() &&
         equal_ignoring_case(tried.substr(0, 1), known.substr(0, 1))) {
    tried.remove_prefix(1);
    known.remove_prefix(1);
  }
  while (!tried.empty() && !known.empty() && tried.back() == known.back()) {
    tried.remove_suffix(1);
    known.remove_suffix(1);
  }
  const size_t different = std::max(tried.size(), known.size());
  const bool swapped =
      tried.size() == 2 && known.size() == 2 && tried[0] == known[1] && tried[1] == known[0];
  return swapped || (different <= 2 && 2 * different < longest);
}

std::vector<std::string> near_names(const Directory& directory, const std::string& name) {
  std::set<std::string> out;
  const auto consider = [&](const std::string& known) {
    if (is_near(name, known)) out.insert(known);
  };
  for (const common::Endpoint& endpoint : directory.endpoints()) {
    consider(endpoint.spec().name());
    std::ranges::for_each(endpoint.spec().aliases(), consider);
  }
  for (const Catalog::Service& service : directory.catalog().services()) {
    consider(service.name());
    for (const auto& network : service.networks())
      std::ranges::for_each(network.aliases(), consider);
  }
  return {out.begin(), out.end()};
}

}  // namespace shoal::diagnose::why

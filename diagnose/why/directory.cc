#include "diagnose/why/directory.h"

#include <algorithm>
#include <set>

#include "diagnose/verdict/why/report.h"
#include "model/quote.h"
#include "model/services.h"

namespace shoal::diagnose::why {
namespace {

// During an election, calls wait for a leader. The probes need the rest of the three seconds.
constexpr std::chrono::milliseconds kLeaderTimeout{1400};

template <typename Items, typename Matches>
const typename Items::value_type* first_match(const Items& items, Matches matches) {
  const auto found = std::find_if(items.begin(), items.end(), matches);
  return found == items.end() ? nullptr : &*found;
}

}  // namespace

Result<Directory> Directory::load(const api::Caller& caller) {
  Directory out(caller);
  agent::TracePublishedPortRequest request;
  request.set_part(agent::TracePublishedPortRequest::CATALOG);
  auto catalog = out.caller_.start(rpc::kTracePublishedPort, request, kSourceTimeout);
  auto pending_nodes = out.caller_.start(rpc::kListNodes, {}, kLeaderTimeout);
  auto pending_endpoints = out.caller_.start(rpc::kListEndpoints, {}, kLeaderTimeout);
  out.catalog_ = SHOAL_TRY(catalog.get()).catalog();
  out.caller_.set_self(out.self());
  if (const auto listed = pending_endpoints.get()) {
    out.endpoints_.assign(listed->endpoints().begin(), listed->endpoints().end());
  }
  for (common::Endpoint& endpoint : out.endpoints_) {
    if (out.network(endpoint.network_id()) == nullptr) endpoint.set_node_id(out.self());
  }
  if (out.self().empty()) return out;

  const auto nodes = pending_nodes.get();
  const auto status = SHOAL_TRY(out.caller_.call(rpc::kStatus, {}, kSourceTimeout));
  for (const common::HealthWarning& warning : status.health()) {
    out.health_[{out.catalog_.hostname(), warning.code()}] = warning;
  }
  // A manager without a quorum lists the nodes too, from its own outdated copy.
  out.has_leader_ = nodes && status.raft().leader_id() != 0;
  if (out.has_leader_) {
    for (const common::Node& node : nodes->nodes()) {
      for (const common::HealthWarning& warning : node.health()) {
        out.health_[{node.description().hostname(), warning.code()}] = warning;
      }
      if (node.status().state() != common::NODE_STATE_DOWN) continue;
      const std::string& message = node.status().message();
      out.down_[node.id()] = "The managers report " + node.description().hostname() + " as down" +
                             (message.empty() ? "." : " (" + message + ").");
    }
    return out;
  }

  out.limitation_ = status.node().spec().role() == common::ROLE_MANAGER
                        ? "this manager reaches no leader, so it cannot examine other nodes"
                        : "only a manager can examine other nodes";
  for (const auto& member : status.members()) {
    if (member.state() != "failed") continue;
    out.down_[member.node_id()] = out.hostname(member.node_id()) + " does not answer gossip at " +
                                  member.gossip_address() + ".";
  }
  return out;
}

std::optional<Error> Directory::obstacle_to(const std::string& node_id) const {
  if (node_id.empty() || node_id == self()) return std::nullopt;
  if (!has_leader_) return unavailable(limitation_);
  if (down_.contains(node_id)) return unavailable(hostname(node_id) + " is down");
  return std::nullopt;
}

std::string Directory::hostname(const std::string& node_id) const {
  if (const Catalog::Node* const known = node(node_id)) return known->hostname();
  return node_id.empty() || node_id == self() ? catalog_.hostname() : node_id;
}

const Catalog::Node* Directory::node(const std::string& node_id) const {
  return first_match(catalog_.nodes(), [&](const auto& each) { return each.id() == node_id; });
}

Result<std::string> Directory::find_node(const std::string& reference) const {
  // A shorter prefix could be the name of a workload.
  constexpr size_t kMinPrefix = 6;
  const bool named = std::ranges::any_of(
      catalog_.nodes(), [&](const auto& each) { return each.hostname() == reference; });
  std::vector<std::string> ids;
  for (const Catalog::Node& each : catalog_.nodes()) {
    if (each.hostname() == reference || each.id() == reference ||
        (!named && reference.size() >= kMinPrefix && each.id().starts_with(reference))) {
      ids.push_back(each.id());
    }
  }
  const auto is_down_node = [this](const std::string& id) { return down_.contains(id); };
  if (named && !std::ranges::all_of(ids, is_down_node)) std::erase_if(ids, is_down_node);
  if (ids.size() == 1) return ids.front();
  if (!ids.empty()) {
    return invalid_argument("node " + quote_input(reference) +
                            " is ambiguous: use one of the IDs " + list_text(ids));
  }
  if (reference == catalog_.hostname() || reference == "self") return self();
  return not_found("no such node: " + quote_input(reference));
}

const Catalog::Node* Directory::node_at(const std::string& address) const {
  if (address.empty()) return nullptr;
  return first_match(catalog_.nodes(), [&](const auto& each) {
    return each.data_path_address() == address || each.address() == address;
  });
}

std::vector<std::string> Directory::examinable_nodes() const {
  std::vector<std::string> out = {self()};
  for (const Catalog::Node& each : catalog_.nodes()) {
    if (each.id() != self() && !obstacle_to(each.id())) out.push_back(each.id());
  }
  return out;
}

std::string Directory::down_evidence(const std::string& node_id) const {
  const auto found = down_.find(node_id);
  return found == down_.end() ? "" : found->second;
}

const Catalog::Network* Directory::network(const std::string& id) const {
  return first_match(catalog_.networks(), [&](const auto& each) { return each.id() == id; });
}

const Catalog::Service* Directory::service(const std::string& reference) const {
  return first_match(catalog_.services(), [&](const auto& each) {
    return each.name() == reference || each.id() == reference;
  });
}

const Catalog::Service* Directory::service_with_vip(const std::string& address) const {
  return first_match(catalog_.services(), [&](const Catalog::Service& each) {
    return std::ranges::any_of(each.networks(), [&](const auto& network) {
      return std::ranges::count(network.vips(), address) > 0;
    });
  });
}

std::optional<std::string> Directory::node_of_endpoint(const std::string& address) const {
  for (const common::Endpoint& endpoint : endpoints_) {
    for (const std::string& prefix : endpoint.addresses()) {
      if (without_length(prefix) == address && !endpoint.node_id().empty() &&
          network(endpoint.network_id()) != nullptr) {
        return endpoint.node_id();
      }
    }
  }
  for (const Catalog::Service& each : catalog_.services()) {
    for (const Catalog::Backend& backend : each.backends()) {
      if (std::ranges::count(backend.addresses(), address) > 0) return backend.node_id();
    }
  }
  return std::nullopt;
}

std::vector<control::ListedTask> Directory::tasks_of(const Catalog::Service& service) const {
  std::vector<control::ListedTask> out;
  if (has_leader_) {
    control::ListTasksRequest request;
    request.set_service(service.id());
    if (const auto listed = caller().call(rpc::kListTasks, request, kLeaderTimeout)) {
      out.assign(listed->tasks().begin(), listed->tasks().end());
      std::ranges::stable_sort(out, std::greater<>(),
                               [](const auto& each) { return each.task().created_at(); });
      return out;
    }
  }
  std::set<std::string> seen;
  const auto add = [&](const std::string& task_id, const std::string& node_id,
                       manager::TaskState state) {
    if (!seen.insert(task_id).second) return;
    control::ListedTask& listed = out.emplace_back();
    listed.set_service(service.name());
    listed.set_node(hostname(node_id));
    services::Task& task = *listed.mutable_task();
    task.set_id(task_id);
    task.set_node_id(node_id);
    task.set_desired(static_cast<uint32_t>(manager::TaskState::kRunning));
    task.mutable_status()->set_state(static_cast<uint32_t>(state));
  };
  for (const Catalog::Backend& backend : service.backends()) {
    add(backend.task_id(), backend.node_id(), manager::TaskState::kRunning);
  }
  for (const common::Endpoint& endpoint : endpoints_) {
    if (endpoint.service_id() != service.id() || endpoint.task_id().empty()) continue;
    add(endpoint.task_id(), endpoint.node_id(), manager::TaskState::kStarting);
  }
  return out;
}

}  // namespace shoal::diagnose::why

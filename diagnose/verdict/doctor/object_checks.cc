#include "diagnose/verdict/doctor/object_checks.h"

#include <map>
#include <set>

#include "base/types/ip.h"
#include "diagnose/verdict/doctor/wording.h"
#include "model/services.h"

namespace shoal::api::doctor {
namespace {

using control::ListedTask;
using manager::TaskState;

constexpr double kNearlyFull = 0.9;
// A task that waits for another one to stop, or for an update, gets a node within this time.
constexpr Duration kPlacementTime = std::chrono::seconds(30);
// A task that has run for this long has ended a crash loop.
constexpr Duration kStableTime = std::chrono::seconds(10);
constexpr size_t kMaxReasons = 3;

struct AddressUse {
  Words subnets;
  uint64_t size = 0;
  uint64_t used = 0;

  bool nearly_full() const {
    return static_cast<double>(used) >= kNearlyFull * static_cast<double>(size);
  }
  std::string text() const { return std::to_string(used) + " of " + std::to_string(size); }
};

// The usage covers the whole subnet, but automatic addresses come only from the range.
AddressUse use_of_range(const control::InspectNetworkResponse& network,
                        const common::Subnet& subnet, const Prefix& whole, const Prefix& range) {
  std::set<Ip> reserved{whole.first()};
  if (whole.ip.is_v4()) reserved.insert(whole.last());
  if (const auto gateway = Ip::parse(subnet.gateway())) reserved.insert(*gateway);
  for (const auto& [name, address] : subnet.aux_addresses()) {
    if (const auto ip = Ip::parse(address)) reserved.insert(*ip);
  }
  AddressUse use{.subnets = {"the range " + subnet.ip_range()}};
  use.size = static_cast<uint64_t>(std::min<unsigned __int128>(range.size(), UINT32_MAX)) -
             static_cast<uint64_t>(
                 std::ranges::count_if(reserved, [&](const Ip& ip) { return range.contains(ip); }));
  for (const common::Endpoint& endpoint : network.endpoints()) {
    for (const std::string& address : endpoint.addresses()) {
      const auto parsed = Prefix::parse(address);
      if (parsed && range.contains(parsed->ip)) ++use.used;
    }
  }
  return use;
}

AddressUse use_of_subnet(const control::InspectNetworkResponse& network,
                         const common::SubnetUsage& usage, const Prefix& whole) {
  for (const common::Subnet& subnet : network.network().subnets()) {
    const auto range = Prefix::parse(subnet.ip_range());
    if (range && subnet.subnet() == usage.subnet()) {
      return use_of_range(network, subnet, whole, *range);
    }
  }
  // A full subnet reuses quarantined addresses, so these count as free.
  return {{usage.subnet()}, std::min<uint64_t>(usage.size(), UINT32_MAX), usage.used()};
}

TaskState state_of(const ListedTask& task) {
  return static_cast<TaskState>(task.task().status().state());
}
bool is_wanted(const ListedTask& task) {
  return static_cast<TaskState>(task.task().desired()) <= TaskState::kComplete;
}
bool has_failed(const ListedTask& task) {
  return state_of(task) == TaskState::kFailed || state_of(task) == TaskState::kRejected;
}

using SlotTasks = std::vector<const ListedTask*>;  // the newest first

// Returns the failure that keeps the slot from running.
const ListedTask* current_failure(const SlotTasks& slot, const control::ServiceState& state,
                                  WallTime now) {
  const auto ended = std::ranges::find_if(
      slot, [](const ListedTask* task) { return state_of(*task) > TaskState::kRunning; });
  if (ended == slot.end() || !has_failed(**ended)) return nullptr;
  const services::Task& failed = (*ended)->task();
  if (failed.revision() != state.service().revision() ||
      static_cast<TaskState>(failed.desired()) == TaskState::kRemove) {
    return nullptr;
  }
  const auto running = std::ranges::find_if(slot, [](const ListedTask* task) {
    return state_of(*task) == TaskState::kRunning && is_wanted(*task);
  });
  if (running == slot.end()) {
    const bool job = state.service().spec().mode() >= services::REPLICATED_JOB;
    return (job ? state.completed() : state.running()) < state.wanted() ? *ended : nullptr;
  }
  // A task in a crash loop runs for a moment between its failures.
  const bool fresh = now - WallTime{(*running)->task().status().running_at()} < kStableTime;
  const bool again = ended + 1 != slot.end() && has_failed(*ended[1]);
  const bool brief = Duration(failed.status().at() - failed.status().running_at()) < kStableTime;
  return fresh && again && brief ? *ended : nullptr;
}

class ServiceJudge {
 public:
  ServiceJudge(const control::ServiceState& state, SlotTasks tasks, WallTime now)
      : state_(state), tasks_(std::move(tasks)), now_(now) {
    std::ranges::sort(tasks_, std::greater(),
                      [](const ListedTask* task) { return task->task().created_at(); });
  }

  void judge(Findings& out) const {
    if (auto text = failing(); !text.evidence.empty()) {
      out.push_back(state_.running() == 0
                        ? diagnose::error_finding("task-failing", std::move(text))
                        : diagnose::warning_finding("task-failing", std::move(text)));
    }
    if (auto text = unschedulable(); !text.evidence.empty()) {
      out.push_back(state_.running() == 0
                        ? diagnose::error_finding("task-unschedulable", std::move(text))
                        : diagnose::warning_finding("task-unschedulable", std::move(text)));
    }
  }

 private:
  const std::string& name() const { return state_.service().spec().name(); }
  std::string reference() const { return reference_to(name(), state_.service().id()); }
  std::string progress() const {
    return " (" + std::to_string(state_.running()) + " of " + std::to_string(state_.wanted()) +
           " running)";
  }

  diagnose::FindingText failing() const {
    std::map<std::pair<uint32_t, std::string>, SlotTasks> slots;
    for (const ListedTask* task : tasks_) {
      const uint32_t slot = task->task().slot();
      slots[{slot, slot == 0 ? task->task().node_id() : ""}].push_back(task);
    }
    diagnose::FindingText text{
        .summary = "Tasks of service \"" + name() + "\" fail" + progress(),
        .remedy = "See `shoal service ps --no-trunc " + reference() + "` and `shoal service logs " +
                  reference() + "`, and then correct the service with `shoal service update`"};
    for (const auto& [key, slot] : slots) {
      const ListedTask* failure = current_failure(slot, state_, now_);
      if (failure == nullptr) continue;
      const std::string where = failure->node().empty() ? "" : " on " + failure->node();
      if (!failure->node().empty()) add_once(text.nodes, failure->node());
      if (text.evidence.size() == kMaxReasons) continue;
      add_once(text.evidence,
               "A task" + where +
                   (state_of(*failure) == TaskState::kRejected ? " was rejected: " : " failed: ") +
                   failure->task().status().message());
    }
    const services::UpdateStatus& update = state_.service().update();
    const bool paused = update.state() == services::UpdateStatus::PAUSED ||
                        update.state() == services::UpdateStatus::ROLLBACK_PAUSED;
    if (paused && state_.current() < state_.wanted()) {
      text.evidence.push_back("Its update is paused: " + update.message());
    }
    return as_sentences(std::move(text));
  }

  diagnose::FindingText unschedulable() const {
    // Such a task may wait for the port or the memory of one that is still stopping.
    const bool changing = std::ranges::any_of(tasks_, [this](const ListedTask* task) {
      if (state_of(*task) == TaskState::kShutdown) {
        return now_ - WallTime{task->task().status().at()} < kStableTime;
      }
      return !is_wanted(*task) && state_of(*task) > TaskState::kPending &&
             state_of(*task) <= TaskState::kRunning;
    });
    diagnose::FindingText text{
        .remedy =
            "Add a node that meets the requirement, or change the service's constraints, "
            "reservations or replicas; `shoal service ps --no-trunc " +
            reference() + "` lists the tasks"};
    size_t count = 0;
    for (const ListedTask* task : tasks_) {
      const std::string& reason = task->task().status().message();
      if (state_of(*task) != TaskState::kPending || !is_wanted(*task) || reason.empty()) continue;
      // A ready task is not due to start yet.
      if (static_cast<TaskState>(task->task().desired()) == TaskState::kReady) continue;
      if (changing && now_ - WallTime{task->task().created_at()} < kPlacementTime) continue;
      ++count;
      if (text.evidence.size() < kMaxReasons)
        add_once(text.evidence, "The scheduler says: " + reason);
    }
    text.summary =
        "No node can run " + counted(count, "task") + " of service \"" + name() + "\"" + progress();
    return as_sentences(std::move(text));
  }

  const control::ServiceState& state_;
  SlotTasks tasks_;
  WallTime now_;
};

}  // namespace

Findings judge_subnets(const control::InspectNetworkResponse& network) {
  std::map<Family, AddressUse> families;
  for (const common::SubnetUsage& usage : network.usage()) {
    const auto whole = Prefix::parse(usage.subnet());
    if (!whole) continue;
    const AddressUse use = use_of_subnet(network, usage, *whole);
    AddressUse& total = families[whole->ip.family()];
    total.subnets.push_back(use.subnets.front());
    total.size += use.size;
    total.used += use.used;
  }
  const std::string& name = network.network().spec().name();
  Findings findings;
  for (const auto& [family, use] : families) {
    if (use.size == 0 || !use.nearly_full()) continue;
    const bool full = use.used >= use.size;
    const std::string kind = family == Family::kV4 ? "IPv4" : "IPv6";
    diagnose::FindingText text =
        as_sentences({"Network \"" + name + "\" has " +
                          (full ? "no free " + kind + " address"
                                : "used " + use.text() + " " + kind + " addresses"),
                      "Remove endpoints that are not needed (`shoal network inspect " +
                          reference_to(name, network.network().id()) +
                          "` lists them), or recreate the network with a larger --subnet",
                      {use.text() + " addresses in " + listed(use.subnets) + " are in use"}});
    findings.push_back(full ? diagnose::error_finding("subnet-full", std::move(text))
                            : diagnose::warning_finding("subnet-full", std::move(text)));
  }
  return findings;
}

Findings judge_pools(const control::InspectClusterResponse& cluster,
                     const control::ListNetworksResponse& networks) {
  constexpr uint32_t kBits = 32;
  if (cluster.mask_length_v4() == 0 || cluster.mask_length_v4() > kBits) return {};
  const uint32_t host_bits = kBits - cluster.mask_length_v4();
  AddressUse use;  // in subnets of the default size
  for (const std::string& text : cluster.address_pools()) {
    const auto pool = Prefix::parse(text);
    if (!pool || !pool->ip.is_v4()) continue;
    use.subnets.push_back(text);
    use.size += static_cast<uint64_t>(pool->size() >> host_bits);
    std::set<uint64_t> partly_used;
    for (const common::Network& network : networks.networks()) {
      if (network.spec().driver() != "overlay") continue;
      for (const common::Subnet& each : network.subnets()) {
        const auto subnet = Prefix::parse(each.subnet());
        if (!subnet || !subnet->ip.is_v4() || !pool->overlaps(*subnet)) continue;
        use.used += static_cast<uint64_t>(std::min(subnet->size(), pool->size()) >> host_bits);
        if (subnet->length <= cluster.mask_length_v4()) continue;
        partly_used.insert(static_cast<uint64_t>(subnet->ip.number() >> host_bits));
      }
    }
    use.used += partly_used.size();
  }
  if (use.size == 0 || !use.nearly_full()) return {};
  return {diagnose::warning_finding(
      "pool-full",
      as_sentences({std::string("The cluster's address pools have room for ") +
                        (use.used >= use.size ? "no further network"
                                              : "only " + counted(use.size - use.used, "network")),
                    "Remove unused networks (`shoal network ls` lists them), or give new networks "
                    "a --subnet outside the pools",
                    {use.text() + " subnets of size /" + std::to_string(cluster.mask_length_v4()) +
                     " in " + listed(use.subnets) + " are in use"}}))};
}

Findings judge_services(const control::ListServicesResponse& services,
                        const control::ListTasksResponse& tasks, WallTime now) {
  std::map<std::string, SlotTasks> by_service;
  for (const ListedTask& task : tasks.tasks())
    by_service[task.task().service_id()].push_back(&task);
  Findings findings;
  for (const control::ServiceState& state : services.services()) {
    ServiceJudge(state, std::move(by_service[state.service().id()]), now).judge(findings);
  }
  return findings;
}

}  // namespace shoal::api::doctor

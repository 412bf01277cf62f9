#include "manager/orchestrator/recovery_wait.h"

#include <algorithm>
#include <array>
#include <span>

#include "base/crypto/crypto.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slot_homes.h"
#include "model/rules/rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

constexpr size_t kMaxNamedNodes = 3;

// A service that is removed and created again continues the slots of its predecessor.
WallTime first_existed(const Store& store, const Service& service) {
  WallTime first = service.created_at;
  for (const SlotRecord* record : store.slot_records_of(service.spec.name)) {
    for (const RecordedHome& home : record->homes) first = std::min(first, home.since);
  }
  return first;
}

std::string release_command(const Store& store, const Service& service) {
  std::vector<std::string> entries = parse_slot_labels(service.spec).released;
  entries.push_back(recovery_token(store));
  return format("`shoal service update --label-add {}={} {}`", kReleaseLabel, join(entries, ","),
                service.spec.name);
}

}  // namespace

std::string recovery_token(const Store& store) {
  const std::string generation = std::to_string(store.cluster()->generation);
  const crypto::Sha256 digest = crypto::sha256(as_bytes(generation));
  std::array<uint8_t, 16> random{};
  std::copy_n(digest.begin(), random.size(), random.begin());
  return id_from_random(random).substr(0, kShortTaskId);
}

bool has_recovery_token(const Store& store, const Service& service) {
  const std::vector<std::string> released = parse_slot_labels(service.spec).released;
  return !released.empty() && std::ranges::count(released, recovery_token(store)) != 0;
}

bool has_waiting_slots(const Store& store, const Service& service,
                       const SummarizeContainer& summarize) {
  if (service.spec.mode != ServiceMode::kReplicated) return false;
  if (parse_slot_labels(service.spec).stable) return true;
  return summarize && SlotHomes::without_slots(store, service, summarize).waits();
}

std::optional<HealthWarning> recovery_warning(const Store& store, const Service& service) {
  if (store.recovering_nodes().empty()) return std::nullopt;
  const std::string& name = service.spec.name;
  const bool released = has_recovery_token(store, service);
  const WallTime since = first_existed(store, service);
  std::vector<const Node*> silent;
  const Node* stopping = nullptr;
  const std::string* unknown_host = nullptr;
  for (const NodeId& id : store.recovering_nodes()) {
    const Node& node = *store.node(id);
    const NodeRecovery& recovery = node.recovery;
    const bool runs = recovery.stopping.contains(name) || recovery.stopping.contains("");
    const bool down = node.status.state == NodeState::kDown;
    // A release does not override a node that can still say when its task has stopped.
    if (runs && !down) stopping = &node;
    if (released) continue;
    const bool awaited = recovery.awaited_since != WallTime() && since <= recovery.awaited_since;
    if (awaited || (runs && down)) silent.push_back(&node);
    if (recovery.elsewhere.contains(name)) unknown_host = &recovery.elsewhere.at(name);
  }

  // A release covers all silent hosts, so the warning names them together.
  std::string places;
  std::string remedy;
  if (!silent.empty()) {
    const auto named = std::span(silent).first(std::min(silent.size(), kMaxNamedNodes));
    places = silent.size() == 1 ? "node " : "nodes ";
    places += join(named, ", ", [&](const Node* node) { return store.node_name(node->id); });
    if (silent.size() > named.size())
      places += format(" and {} more", silent.size() - named.size());
    remedy = format(
        "let each node report, which needs a session and containerd; if {} off for good, run "
        "`shoal node rm --force {}`; ",
        silent.size() == 1 ? "that host is" : "all of those hosts are",
        join(named, " ", [&](const Node* node) { return node_argument(store, *node); }));
  }
  if (unknown_host != nullptr) {
    places += (places.empty() ? "host " : ", or on host ") + printable(*unknown_host) +
              ", which joined after the backup";
    remedy += "run `shoal leave --force` on " + printable(*unknown_host) + "; ";
  }
  const std::string subject =
      "service \"" + name + "\" starts no task after the recovery, because ";
  if (!places.empty()) {
    return HealthWarning{Code::kRecoveryWaiting, subject + "it may still run on " + places,
                         remedy + "once you are sure that the service does not run there, run " +
                             release_command(store, service)};
  }
  if (stopping == nullptr) return std::nullopt;
  const std::string node = store.node_name(stopping->id);
  return HealthWarning{Code::kRecoveryWaiting,
                       subject + "node " + node + " is still stopping a newer task of it",
                       "wait for the task's stop grace period; if the warning stays, repair the "
                       "disk or containerd of " +
                           node + ", or reboot that host"};
}

bool awaits_reports(const Store& store, WallTime now) {
  return std::ranges::any_of(store.recovering_nodes(), [&](const NodeId& id) {
    const Node& node = *store.node(id);
    return now < node.recovery.awaited_since + kMaxReportWait &&
           node.status.state != NodeState::kDown;
  });
}

void RecoveryWaits::load() {
  warnings_.clear();
  if (store_.recovering_nodes().empty()) return;
  for (const Service* service : store_.services()) review(*service);
}

std::vector<ServiceId> RecoveryWaits::applied(const std::vector<Change>& changes) {
  std::vector<ServiceId> changed;
  if (warnings_.empty() && store_.recovering_nodes().empty()) return changed;
  std::vector<const Service*> services;
  for (const Change& change : changes) {
    if (const auto* service = std::get_if<Service>(&change.object)) {
      const Service* stored = store_.service(service->id);
      if (stored == nullptr) warnings_.erase(service->id);
      if (stored != nullptr) services.push_back(stored);
    } else if (std::holds_alternative<Node>(change.object)) {
      services = store_.services();
    }
  }
  for (const Service* service : services) {
    if (review(*service)) changed.push_back(service->id);
  }
  return changed;
}

bool RecoveryWaits::review(const Service& service) {
  std::optional<HealthWarning> warning;
  if (has_waiting_slots(store_, service, summarize_)) warning = recovery_warning(store_, service);
  if (!warning) return warnings_.erase(service.id) != 0;
  return std::exchange(warnings_[service.id], *warning) != *warning;
}

const HealthWarning* RecoveryWaits::of(const ServiceId& service) const {
  const auto found = warnings_.find(service);
  return found == warnings_.end() ? nullptr : &found->second;
}

}  // namespace shoal::manager

// Alone in its file, so that tests can make a program of the next version of it.
#include <algorithm>

#include "model/bound_port.h"
#include "model/command.h"
#include "model/container/long_names.h"
#include "model/forced_release.h"
#include "model/ipam/address_space.h"
#include "model/nat.h"
#include "model/placement/runtime.h"
#include "model/port_limits.h"
#include "model/released_sentences.h"
#include "model/rules/rules.h"
#include "model/swarm_vnis.h"

namespace shoal::manager {
namespace {

const ServiceSpec* service_spec_in(const Operation& operation) {
  if (const auto* create = std::get_if<CreateService>(&operation)) return &create->spec;
  const auto* update = std::get_if<UpdateService>(&operation);
  return update != nullptr ? &update->spec : nullptr;
}

template <typename ServiceOperation>
bool uses_registry_fields(const Operation& operation) {
  const auto* op = std::get_if<ServiceOperation>(&operation);
  return op != nullptr && (op->registry_credentials || !op->spec.task.image_digest.empty() ||
                           !op->spec.task.placement.platforms.empty());
}

// An older manager could not decode the command, and would stop.
bool has_dns_zone(const Operation& operation) {
  const auto* attach = std::get_if<AttachEndpoint>(&operation);
  return attach != nullptr &&
         std::ranges::any_of(attach->spec.names.servers,
                             [](const ZonedIp& server) { return !server.zone.empty(); });
}

bool keeps_addresses(const Operation& operation) {
  if (const auto* news = std::get_if<ReportTasks>(&operation)) return !news->keep_addresses.empty();
  const auto* change = std::get_if<ChangeTasks>(&operation);
  const auto inherits = [](const PlacedTask& task) { return !task.predecessor.empty(); };
  return change != nullptr && std::ranges::any_of(change->create, inherits);
}

bool has_swarm_details(const Operation& operation) {
  if (const auto* create = std::get_if<CreateService>(&operation)) return create->ingress_vip;
  if (const auto* update = std::get_if<UpdateService>(&operation)) {
    return update->ingress_vip || update->new_revision || update->automatic ||
           !update->rollback_message.empty();
  }
  const auto* news = std::get_if<ReportTasks>(&operation);
  return news != nullptr && std::ranges::any_of(news->reports, [](const TaskReport& report) {
           return report.status.pid != 0 || !report.status.ports.empty();
         });
}

bool prepares_or_adopts(const Operation& operation) {
  const auto* change = std::get_if<ChangeTasks>(&operation);
  if (change == nullptr) return false;
  return !change->start.empty() || !change->adopt.empty() ||
         std::ranges::any_of(change->create, &PlacedTask::ready) ||
         (change->update &&
          (!change->update->stop_first_reason.empty() || !change->update->summary.empty()));
}

bool has_generic_resources(const Operation& operation) {
  if (const ServiceSpec* spec = service_spec_in(operation)) {
    return !spec->task.reserved.generic.empty();
  }
  const auto* change = std::get_if<ChangeTasks>(&operation);
  const auto gets_some = [](const PlacedTask& task) { return !task.generic_resources.empty(); };
  return change != nullptr && std::ranges::any_of(change->create, gets_some);
}

bool needs_policy_version(const Operation& operation) {
  if (const ServiceSpec* spec = service_spec_in(operation)) {
    return std::ranges::any_of(spec->labels, [](const auto& label) {
      return is_long_policy_label(label.first, label.second);
    });
  }
  const auto* attach = std::get_if<AttachEndpoint>(&operation);
  return attach != nullptr && !attach->spec.policy.empty();
}

bool records_slots(const Operation& operation) {
  if (const auto* create = std::get_if<CreateService>(&operation)) return !create->slots.empty();
  if (const auto* update = std::get_if<UpdateService>(&operation)) return !update->slots.empty();
  if (const auto* change = std::get_if<ChangeTasks>(&operation)) return !change->slots.empty();
  return std::holds_alternative<RecordSlots>(operation);
}

bool has_schedule(const Operation& operation) {
  if (const auto* create = std::get_if<CreateService>(&operation)) return create->scheduled;
  const auto* update = std::get_if<UpdateService>(&operation);
  return update != nullptr && update->schedule != ScheduleStep::kNone;
}

bool concerns_eviction(const Operation& operation) {
  if (const auto* change = std::get_if<ChangeTasks>(&operation)) {
    return !change->evict.empty() || !change->keep.empty();
  }
  const auto* set = std::get_if<SetClusterSettings>(&operation);
  return set != nullptr && set->settings.eviction_hold.has_value();
}

bool stops_or_starts(const Operation& operation) {
  const auto* update = std::get_if<UpdateService>(&operation);
  return update != nullptr && update->run_state != RunState::kKeep;
}

bool concerns_releases(const Operation& operation) {
  if (const auto* create = std::get_if<CreateService>(&operation)) return create->stopped;
  if (const auto* remove = std::get_if<RemoveService>(&operation)) return remove->keeps_releases;
  if (const auto* update = std::get_if<UpdateService>(&operation)) {
    return update->adapted || update->run_state == RunState::kStopAndUpdate;
  }
  return std::holds_alternative<RecordRelease>(operation) ||
         std::holds_alternative<RelocateServices>(operation);
}

bool marks_stand_ins(const Operation& operation) {
  const auto* change = std::get_if<ChangeTasks>(&operation);
  const auto is_marked = [](const PlacedTask& task) { return !task.stands_in_for.empty(); };
  return change != nullptr && std::ranges::any_of(change->create, is_marked);
}

// An older manager would lose a type that the sentence beside it does not imply.
bool says_more_than_sentences(const Operation& operation) {
  const auto says_more = [](TaskReason reason, TaskState state, const std::string& message) {
    return reason != TaskReason() && reason != released_reason(state, message);
  };
  if (const auto* change = std::get_if<ChangeTasks>(&operation)) {
    return std::ranges::any_of(change->create, [&](const PlacedTask& task) {
      return says_more(task.reason, TaskState::kPending, task.message);
    });
  }
  if (const auto* news = std::get_if<ReportTasks>(&operation)) {
    return std::ranges::any_of(news->reports, [&](const TaskReport& report) {
      return says_more(report.status.reason, report.status.state, report.status.message);
    });
  }
  const auto* node = std::get_if<UpdateNode>(&operation);
  return node != nullptr && node->status && !node->status->conditions.empty() &&
         node->status->conditions != released_conditions(node->status->message);
}

}  // namespace

// Version 2 brought encrypted networks: a manager that knows none would let nodes onto them that
// send in the clear. Version 3 brought those by ESP: one that knows them not would let nodes onto
// them that have only the tunnel, and reach nobody. Version 4 brought services, and the ingress
// network. Version 5 brought secrets and configs, and another heartbeat for a running cluster.
// Version 6 brought ports on all nodes at one address, which a manager before it refuses.
// Version 7 brought registry credentials, image digests and platforms. An older manager would drop
// the credentials and the platforms, and its store would then differ from the others.
// Version 8 brought the rotation of the root CA, and the grace period for expired certificates.
// It also brought services with more ports than an older manager can decode.
// Version 9 brought the removal of networks with stopping tasks, new labels for secrets and
// configs, more cluster settings, and node updates that depend on the node's version.
// It also brought the renaming of endpoints, and endpoint names that an older manager refuses,
// and requested MAC addresses on overlays.
// Version 10 brought addresses that pass from one task of a stable slot to the next.
// It also brought the virtual addresses of nodes, the policies of endpoints, and long policy
// labels, and VNIs outside Swarm's range.
// Version 11 brought slot records, evictions that can be undone, the eviction hold, and schedules.
// It also brought the runtimes of services, which an older leader would not place correctly.
// Version 12 brought node conditions and task reasons that their messages do not imply.
// It also brought the tasks that stand in for a held node, and stopped services.
// It also brought the earlier specs of services.
// Version 13 brought the record of a forced release, which an older manager would not store.
// It also brought the reports of nodes to a restored or forced cluster.
// It also brought the releases of projects, and the moves of services with their data.
uint32_t version_of(const Operation& operation) {
  if (concerns_releases(operation)) return kReleasesVersion;
  if (std::holds_alternative<RecoverNode>(operation)) return kRecoveryVersion;
  if (const auto* op = std::get_if<UpdateService>(&operation)) {
    if (op->keeps_earlier || op->to_earlier) return kEarlierSpecVersion;
  }
  if (says_more_than_sentences(operation) || marks_stand_ins(operation)) return kConditionsVersion;
  if (stops_or_starts(operation)) return kConditionsVersion;
  const ServiceSpec* const spec = service_spec_in(operation);
  if (spec != nullptr && !spec->task.runtime.empty()) return kRuntimesVersion;
  if (has_schedule(operation)) return kSchedulesVersion;
  if (records_slots(operation)) return kSlotRecordsVersion;
  if (concerns_eviction(operation)) return kEvictionVersion;
  if (needs_policy_version(operation)) return kPolicyVersion;
  if (has_generic_resources(operation)) return kGenericResourcesVersion;
  const auto* file = std::get_if<CreateFile>(&operation);
  if (file != nullptr && !file->file.template_driver.empty()) return kTemplatedFilesVersion;
  if (prepares_or_adopts(operation)) return kServiceUpdatesVersion;
  if (has_swarm_details(operation)) return kServiceUpdatesVersion;
  if (std::holds_alternative<SetFileData>(operation)) return kServiceUpdatesVersion;
  if (std::holds_alternative<MoveTasks>(operation)) return kServiceUpdatesVersion;
  if (keeps_addresses(operation)) return kStableSlotsVersion;
  const auto* network = std::get_if<CreateNetwork>(&operation);
  if (network != nullptr && network->first_vni) return kUpperVniVersion;
  if (network != nullptr && network->spec.swarm_scope) return kServiceUpdatesVersion;
  const auto* attach = std::get_if<AttachEndpoint>(&operation);
  if (attach != nullptr && attach->spec.name.size() > kMaxShortName) return kDockerApiVersion;
  if (attach != nullptr && attach->spec.mac) return kDockerApiVersion;
  if (operation.index() >= Operation(RetireNetwork()).index()) return kDockerApiVersion;
  const auto* node = std::get_if<UpdateNode>(&operation);
  if (node != nullptr && node->addresses && node->addresses->virtual_address) return kNatVersion;
  if (node != nullptr && node->expected_version != 0) return kDockerApiVersion;
  if (operation.index() >= Operation(StartCaRotation()).index()) return kCaRotationVersion;
  if (has_dns_zone(operation)) return kCaRotationVersion;
  if (spec != nullptr && spec->ports.size() > kMaxOlderPorts) return kManyPortsVersion;
  if (uses_registry_fields<CreateService>(operation) ||
      uses_registry_fields<UpdateService>(operation)) {
    return kRegistryVersion;
  }
  if (operation.index() >= Operation(CreateFile()).index()) return kFilesVersion;
  if (spec != nullptr) {
    if (std::ranges::any_of(spec->ports, is_bound_port)) return kBoundPortsVersion;
    if (!spec->task.files.empty()) return kFilesVersion;
  }
  if (operation.index() >= Operation(CreateService()).index()) return 4;
  if (network != nullptr && network->spec.ingress) return 4;
  if (network == nullptr || !is_encrypted(network->spec)) return 1;
  return is_by_esp(network->spec) ? 3 : 2;
}

uint32_t state_version() { return kForcedReleaseVersion; }

}  // namespace shoal::manager

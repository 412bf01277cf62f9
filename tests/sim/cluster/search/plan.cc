#include "tests/sim/cluster/search/plan.h"

#include <array>
#include <string_view>

namespace shoal::cluster_sim {
namespace {

constexpr auto kActions = std::to_array<ActionInfo>({
    {Action::kDaemonCrash, "daemon crash", "on HOST", 2},
    {Action::kPowerFailure, "power failure", "on HOST", 4},
    {Action::kBlackout, "blackout", "of all hosts, of which HOST boots after AMOUNT s", 1, 1, 10},
    {Action::kRebootWithoutContainerd, "reboot without containerd", "of HOST in AMOUNT s", 2, 1,
     30},
    {Action::kRebootWithoutPort, "reboot without a port", "of HOST in AMOUNT s", 1, 1, 30},
    {Action::kRebootWithoutKey, "reboot without the unlock key", "of HOST in AMOUNT s", 1, 1, 30},
    {Action::kPause, "pause", "of HOST"},
    {Action::kLeaderPauses, "pauses of the leader", "of 2 s every AMOUNT s", 3, 5, 30},
    {Action::kSlowCpu, "slow CPU", "on HOST by a factor of AMOUNT", 1, 2, 100},
    {Action::kCpuQuota, "CPU quota", "on HOST of AMOUNT ms a second", 1, 2, 20},
    {Action::kSlowDisk, "slow disk", "on HOST by a factor of AMOUNT", 1, 2, 500},
    {Action::kHungDisk, "hung disk", "on HOST", 2},
    {Action::kFailingWrites, "failing writes", "on HOST"},
    {Action::kSlowContainerd, "slow containerd", "on HOST by a factor of AMOUNT", 1, 2, 30},
    {Action::kHungContainerd, "hung containerd", "on HOST", 2},
    {Action::kStoppedContainerd, "stopped containerd", "on HOST"},
    {Action::kFailingKernel, "failing kernel calls", "on HOST"},
    {Action::kPacketLoss, "packet loss", "of AMOUNT %", 1, 2, 20},
    {Action::kPartition, "partition", "between HOST and PEER"},
    {Action::kIsolation, "isolation", "of HOST", 3},
    {Action::kCutOutbound, "outbound cut", "of HOST"},
    {Action::kCutInbound, "inbound cut", "of HOST"},
    {Action::kCutLink, "cut link", "between HOST and PEER", 3},
    {Action::kBlockedClusterPort, "blocked cluster port", "on HOST"},
    {Action::kBlockedGossipPort, "blocked gossip port", "on HOST"},
    {Action::kBlockedDataPort, "blocked data port", "on HOST"},
    {Action::kBlockedTunnelPort, "blocked tunnel port", "on HOST"},
    {Action::kTaskExit, "task exit", "on HOST with code AMOUNT", 5, 0, 3},
    {Action::kUnhealthyTask, "unhealthy task", "on HOST"},
    {Action::kDataPlaneCrash, "data plane crash", "on HOST"},
    {Action::kDeploy, "deploy", "SERVICE", 2},
    {Action::kScale, "scale", "SERVICE to AMOUNT", 3, 0, 8},
    {Action::kUpdate, "update", "SERVICE", 3},
    {Action::kFailingUpdate, "failing update", "of SERVICE", 2},
    {Action::kRemoveService, "remove the service", "SERVICE"},
    {Action::kDrain, "drain", "HOST", 6},
    {Action::kActivate, "activate", "HOST"},
    {Action::kAttach, "attach", "an endpoint on HOST", 2},
    {Action::kDetach, "detach", "an endpoint on HOST", 2},
    {Action::kJoin, "join", "HOST"},
    {Action::kPromote, "promote", "HOST"},
    {Action::kDemote, "demote", "HOST"},
    {Action::kRemoveNode, "remove the node", "HOST"},
    {Action::kRunContainer, "run", "CONTAINER on HOST"},
    {Action::kCrashContainer, "crash", "of CONTAINER with code AMOUNT", 1, 0, 3},
    {Action::kRestartContainer, "restart", "CONTAINER"},
    {Action::kStopContainer, "stop", "CONTAINER"},
    {Action::kStartContainer, "start", "CONTAINER"},
    {Action::kRenameContainer, "rename", "CONTAINER to box-AMOUNT", 1, 0, 12},
    {Action::kRemoveContainer, "remove", "CONTAINER"},
    {Action::kForceDisconnect, "forced disconnect", "of CONTAINER"},
    {Action::kLeave, "leave", "on HOST"},
    {Action::kJoinAgain, "join again", "on HOST"},
    {Action::kMove, "new address", "of HOST"},
    {Action::kReplaceManagers, "replace the managers", "by a node other than HOST"},
    {Action::kBackup, "backup", "of the cluster"},
    {Action::kDestroyManagers, "lost disks", "on all managers but AMOUNT"},
    {Action::kDamageManagers, "damaged state", "on all managers but AMOUNT"},
    {Action::kManagersAway, "absence", "of all managers but AMOUNT"},
    {Action::kRestore, "restore", "on a free host, or else on HOST"},
    {Action::kForceNewCluster, "force a new cluster", "on a manager that is left"},
    {Action::kSettleSplit, "choose a side", "of a split cluster"},
    {Action::kRemoveLostNodes, "remove the nodes", "that no host is"},
    {Action::kReleaseSlots, "release the slots", "that wait"},
    {Action::kEncrypt, "encrypt", "NETWORK"},
    {Action::kDecrypt, "decrypt", "NETWORK"},
    {Action::kMoveData, "move", "SERVICE to HOST"},
});

std::string seconds_text(Duration time) {
  const int64_t tenths = time / std::chrono::milliseconds(100);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
}

std::string target_text(const Target& target) {
  if (target.by == Target::By::kIndex) return "h" + std::to_string(target.host + 1);
  const bool leads = target.by == Target::By::kLeader;
  return "x" + std::to_string(target.label) +
         (leads ? " (the leader)" : " (a host of " + service_name(target.service) + ")");
}

std::string service_text(const PlannedService& service) {
  constexpr std::array kModes = {"replicated", "global", "job", "global job", "scheduled job"};
  constexpr std::array kStorage = {"",
                                   ", read-only bind",
                                   ", anonymous volume",
                                   ", named volume",
                                   ", writable bind",
                                   ", device",
                                   ", stable",
                                   ", rows in a volume",
                                   ", rows in a bind",
                                   ", rows in an anonymous volume",
                                   ", reads the rows"};
  constexpr std::array kNodes = {"", ", on workers", ", pinned to the last host"};
  std::string text = kModes.at(static_cast<size_t>(service.mode));
  if (service.mode == PlannedService::Mode::kReplicated) {
    text += " x" + std::to_string(service.replicas);
  }
  text += kStorage.at(static_cast<size_t>(service.storage));
  text += kNodes.at(static_cast<size_t>(service.nodes));
  if (service.start_first) text += ", start-first";
  if (service.rolls_back) text += ", rolls back";
  if (service.health_check) text += ", health check";
  if (!service.restarts) text += ", never restarts";
  if (service.stops_slowly) text += ", stops slowly";
  if (service.opts_out) text += ", may leave its data";
  return text;
}

std::string container_text(const PlannedContainer& container) {
  constexpr std::array kPolicies = {"no restart", "on-failure", "always", "unless-stopped"};
  constexpr std::array kNetworks = {", main network", ", small network", ", both networks"};
  std::string text = kPolicies.at(static_cast<size_t>(container.policy));
  text += kNetworks.at(static_cast<size_t>(container.networks));
  if (container.fixed_address) text += ", fixed address";
  if (container.takes_name_of) text += ", name of " + container_name(*container.takes_name_of);
  if (container.takes_address_of)
    text += ", address of " + container_name(*container.takes_address_of);
  return text;
}

std::string update_text(const PlannedUpdate& update) {
  constexpr std::array kMoments = {"", "at the check", "at the switch", "at the finish",
                                   "on its return"};
  std::string text = overlay_name(update.network);
  if (update.adds_subnet) text += " and add a subnet";
  if (update.force) text += ", by force";
  if (update.fault_at == PlannedUpdate::Moment::kNever) return text;
  const ActionInfo& fault = info_of(update.fault);
  return text + "; " + kMoments.at(static_cast<size_t>(update.fault_at)) + ": " + fault.name + " " +
         fault.details;
}

void fill_in(std::string& text, std::string_view field, const std::string& value) {
  const size_t position = text.find(field);
  if (position != std::string::npos) text.replace(position, field.size(), value);
}

std::string move_text(const PlannedMove& move) {
  constexpr std::array kVictims = {"the source", "the target", "the leader"};
  std::string text = move.cannot_start ? ", where it cannot start" : "";
  if (move.fault_after == 0) return text;
  const ActionInfo& fault = info_of(move.fault);
  text += "; after its step " + std::to_string(move.fault_after) + ": " + fault.name + " " +
          fault.details;
  fill_in(text, "HOST", kVictims.at(static_cast<size_t>(move.victim)));
  fill_in(text, "PEER", move.victim == PlannedMove::Victim::kSource ? "the target" : "the source");
  fill_in(text, "SERVICE", "it");
  return text;
}

}  // namespace

std::span<const ActionInfo> all_actions() { return kActions; }

std::string overlay_name(PlannedUpdate::Overlay network) {
  constexpr std::array kNames = {"net", "ingress", "small"};
  return kNames.at(static_cast<size_t>(network));
}

std::string describe(const Step& step) {
  const ActionInfo& info = info_of(step.action);
  std::string text = std::to_string(step.number) + ". at " + seconds_text(step.at) + ": " +
                     info.name + " " + info.details + move_text(step.move);
  fill_in(text, "NETWORK", update_text(step.update));
  fill_in(text, "HOST", target_text(step.host));
  fill_in(text, "PEER", target_text(step.peer));
  fill_in(text, "SERVICE", service_name(step.service));
  fill_in(text, "CONTAINER", container_name(step.container));
  fill_in(text, "AMOUNT", std::to_string(step.amount));
  if (step.fails_at != 0) text += ", without power at part " + std::to_string(step.fails_at);
  if (is_lasting(step.action) || step.lasts != Duration::zero())
    text += step.forever ? ", forever" : ", for " + seconds_text(step.lasts);
  return text;
}

std::string describe(const RunPlan& plan) {
  std::string text =
      "hosts: " + std::to_string(plan.hosts) + ", managers: " + std::to_string(plan.managers);
  if (plan.path_checks) text += ", path checks";
  if (plan.encrypted) text += ", encrypted";
  if (plan.encrypted_ingress) text += ", encrypted ingress";
  if (plan.loses_unsynced_files) text += ", loses unsynced files";
  if (plan.frequent_snapshots) text += ", frequent snapshots";
  if (plan.other_ports) text += ", other ports";
  if (plan.autolock) text += ", autolock";
  if (plan.init_fails_at != 0) text += ", init fails at part " + std::to_string(plan.init_fails_at);
  for (const Step& step : plan.steps) {
    text += "\n  " + describe(step);
    if (step.action == Action::kRunContainer)
      text += " (" + container_text(plan.containers.at(step.container)) + ")";
    if (step.action != Action::kDeploy) continue;
    text += " (" + service_text(plan.services.at(step.service)) + ")";
  }
  return text + "\n";
}

}  // namespace shoal::cluster_sim

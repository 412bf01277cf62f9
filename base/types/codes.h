// This is the table of all codes of health warnings and findings. Programs match on a code's name,
// so it never changes. docs/troubleshooting.md explains each one, which a style check ensures.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace shoal {

// The line of doctor's checklist that shows a health warning.
enum class Category : uint8_t {
  kKernel,
  kLimits,
  kContainerd,
  kFirewall,
  kForwarding,
  kClock,
  kDisk,
  kCertificate,
  kHealth,
};

// It has the numbers of Finding.Severity. A check that knows the circumstances may choose another.
enum class Severity : uint8_t { kError, kWarning, kNote };

enum CodeTrait : uint8_t {
  kRechecked = 1,      // A fresh finding of doctor replaces the health warning.
  kFailsRequests = 2,  // Even as a note, it may explain why requests fail.
  kDropsTraffic = 4,   // It may break any connection through its host.
};

// clang-format off
#define SHOAL_CODES(X) \
  X(kAcceptQueueFull, "accept-queue-full", kHealth, kError, 0) \
  X(kAcceptQueueStalled, "accept-queue-stalled", kHealth, kError, 0) \
  X(kAddressConflict, "address-conflict", kHealth, kError, 0) \
  X(kAddressMissing, "address-missing", kHealth, kError, 0) \
  X(kAddressNotLocal, "address-not-local", kHealth, kWarning, 0) \
  X(kAddressSettingInvalid, "address-setting-invalid", kHealth, kWarning, 0) \
  X(kAmbiguousName, "ambiguous-name", kHealth, kWarning, 0) \
  X(kAutolockIncomplete, "autolock-incomplete", kHealth, kWarning, 0) \
  X(kBindReplaced, "bind-replaced", kHealth, kWarning, 0) \
  X(kCaRotationWaiting, "ca-rotation-waiting", kHealth, kWarning, 0) \
  X(kCertificateExpired, "certificate-expired", kCertificate, kError, kRechecked) \
  X(kCertificateExpiring, "certificate-expiring", kCertificate, kWarning, 0) \
  X(kCertificateRenewalFailed, "certificate-renewal-failed", kCertificate, kWarning, 0) \
  X(kCheckIncomplete, "check-incomplete", kHealth, kNote, 0) \
  X(kClockSkew, "clock-skew", kClock, kError, kRechecked) \
  X(kCloneRefused, "clone-refused", kHealth, kError, 0) \
  X(kClusterSplit, "cluster-split", kHealth, kError, 0) \
  X(kConnectionFailed, "connection-failed", kHealth, kError, 0) \
  X(kConnectionRefused, "connection-refused", kHealth, kError, 0) \
  X(kConntrackTableFull, "conntrack-table-full", kLimits, kWarning, kDropsTraffic) \
  X(kContainerDisconnected, "container-disconnected", kHealth, kWarning, 0) \
  X(kContainerRestarting, "container-restarting", kHealth, kError, 0) \
  X(kContainerStuck, "container-stuck", kHealth, kError, 0) \
  X(kContainerUnhealthy, "container-unhealthy", kHealth, kWarning, 0) \
  X(kContainerdHung, "containerd-hung", kContainerd, kError, 0) \
  X(kContainerdUnreachable, "containerd-unreachable", kContainerd, kError, kRechecked) \
  X(kCpuThrottled, "cpu-throttled", kHealth, kWarning, kFailsRequests) \
  X(kDaemonDown, "daemon-down", kHealth, kWarning, 0) \
  X(kDaemonUnreachable, "daemon-unreachable", kHealth, kError, 0) \
  X(kDataPlaneFailing, "data-plane-failing", kHealth, kWarning, kDropsTraffic) \
  X(kDiskFull, "disk-full", kDisk, kWarning, kRechecked) \
  X(kDiskStalled, "disk-stalled", kDisk, kError, 0) \
  X(kDnsServersOutdated, "dns-servers-outdated", kHealth, kError, 0) \
  X(kDnsUpstreamDead, "dns-upstream-dead", kHealth, kError, 0) \
  X(kDrainWaiting, "drain-waiting", kHealth, kWarning, 0) \
  X(kEspBehindNat, "esp-behind-nat", kHealth, kWarning, 0) \
  X(kEvictionHeld, "eviction-held", kHealth, kWarning, 0) \
  X(kExposeFailed, "expose-failed", kHealth, kWarning, 0) \
  X(kFirewallBypassesDocker, "firewall-bypasses-docker", kFirewall, kWarning, 0) \
  X(kFirewallCheckFailed, "firewall-check-failed", kFirewall, kWarning, 0) \
  X(kFirewallDropsTraffic, "firewall-drops-traffic", kFirewall, kError, kRechecked) \
  X(kFloatingIpFailed, "floating-ip-failed", kHealth, kWarning, 0) \
  X(kFloatingIpInUse, "floating-ip-in-use", kHealth, kWarning, 0) \
  X(kFloatingIpNoNode, "floating-ip-no-node", kHealth, kWarning, 0) \
  X(kFloatingIpUnheld, "floating-ip-unheld", kHealth, kError, 0) \
  X(kFloatingIpUnreachable, "floating-ip-unreachable", kHealth, kError, 0) \
  X(kForwardingDisabled, "forwarding-disabled", kForwarding, kError, 0) \
  X(kForwardingRestricted, "forwarding-restricted", kForwarding, kWarning, 0) \
  X(kGossipKeyRotationDelayed, "gossip-key-rotation-delayed", kHealth, kWarning, 0) \
  X(kHostShuttingDown, "host-shutting-down", kHealth, kWarning, 0) \
  X(kHostsEntryStale, "hosts-entry-stale", kHealth, kError, 0) \
  X(kIccDisabled, "icc-disabled", kHealth, kError, 0) \
  X(kIdentityUnconfirmed, "identity-unconfirmed", kHealth, kWarning, 0) \
  X(kImageCopyFailed, "image-copy-failed", kHealth, kWarning, 0) \
  X(kJobDelayed, "job-delayed", kHealth, kWarning, 0) \
  X(kJobFailed, "job-failed", kHealth, kWarning, 0) \
  X(kJobStateUnknown, "job-state-unknown", kHealth, kWarning, 0) \
  X(kKernelFeatureMissing, "kernel-feature-missing", kKernel, kError, 0) \
  X(kKernelStateWrong, "kernel-state-wrong", kHealth, kError, 0) \
  X(kLargePingsLost, "large-pings-lost", kHealth, kError, 0) \
  X(kLeaderUnreachable, "leader-unreachable", kHealth, kError, 0) \
  X(kLinkFlapping, "link-flapping", kHealth, kWarning, 0) \
  X(kLinkSlow, "link-slow", kHealth, kWarning, 0) \
  X(kListeningOnLoopback, "listening-on-loopback", kHealth, kError, 0) \
  X(kLocalNetwork, "local-network", kHealth, kError, 0) \
  X(kLogCollectorUnreachable, "log-collector-unreachable", kHealth, kWarning, 0) \
  X(kManagerAddressStale, "manager-address-stale", kHealth, kWarning, 0) \
  X(kManagerCertificateExpired, "manager-certificate-expired", kHealth, kError, 0) \
  X(kManagerDisk, "manager-disk", kDisk, kError, 0) \
  X(kManagerDiverged, "manager-diverged", kHealth, kError, 0) \
  X(kManagerHalted, "manager-halted", kHealth, kError, 0) \
  X(kManagerLocked, "manager-locked", kHealth, kWarning, 0) \
  X(kManagerMoveFailed, "manager-move-failed", kHealth, kWarning, 0) \
  X(kManagerRolledBack, "manager-rolled-back", kHealth, kWarning, 0) \
  X(kManagerStalled, "manager-stalled", kHealth, kError, 0) \
  X(kManagerStateLost, "manager-state-lost", kHealth, kError, 0) \
  X(kManagerUnreachable, "manager-unreachable", kHealth, kError, 0) \
  X(kMetricsUnavailable, "metrics-unavailable", kHealth, kWarning, 0) \
  X(kMoveRunning, "move-running", kHealth, kNote, 0) \
  X(kMtuBlackHole, "mtu-black-hole", kHealth, kError, 0) \
  X(kNatCutsNetwork, "nat-cuts-network", kHealth, kWarning, 0) \
  X(kNeighborTableFull, "neighbor-table-full", kLimits, kWarning, kDropsTraffic) \
  X(kNoFailover, "no-failover", kHealth, kNote, 0) \
  X(kNoHealthyTask, "no-healthy-task", kHealth, kError, 0) \
  X(kNoLeader, "no-leader", kHealth, kError, 0) \
  X(kNoManager, "no-manager", kHealth, kError, 0) \
  X(kNoRelay, "no-relay", kHealth, kWarning, 0) \
  X(kNoRoute, "no-route", kHealth, kError, 0) \
  X(kNoSession, "no-session", kHealth, kWarning, 0) \
  X(kNoSharedNetwork, "no-shared-network", kHealth, kError, 0) \
  X(kNodeCertificateExpired, "node-certificate-expired", kHealth, kError, 0) \
  X(kNodeCloned, "node-cloned", kHealth, kWarning, 0) \
  X(kNodeDown, "node-down", kHealth, kError, 0) \
  X(kNodeRejected, "node-rejected", kHealth, kError, 0) \
  X(kNotRunning, "not-running", kHealth, kError, 0) \
  X(kNothingListening, "nothing-listening", kHealth, kError, kFailsRequests) \
  X(kOpenFilesLimit, "open-files-limit", kLimits, kWarning, 0) \
  X(kOtherNodes, "other-nodes", kHealth, kWarning, 0) \
  X(kOutOfMemory, "out-of-memory", kLimits, kWarning, 0) \
  X(kOverlayNetwork, "overlay-network", kHealth, kError, 0) \
  X(kPacketLoss, "packet-loss", kHealth, kWarning, 0) \
  X(kPathBroken, "path-broken", kHealth, kError, 0) \
  X(kPolicyDenied, "policy-denied", kHealth, kError, kFailsRequests) \
  X(kPolicyNotEnforced, "policy-not-enforced", kHealth, kWarning, 0) \
  X(kPolicyPublishedOpen, "policy-published-open", kHealth, kWarning, 0) \
  X(kPolicyRuleUnmatched, "policy-rule-unmatched", kHealth, kWarning, 0) \
  X(kPoolFull, "pool-full", kHealth, kWarning, 0) \
  X(kPortBlocked, "port-blocked", kHealth, kError, 0) \
  X(kPortClosedByFirewall, "port-closed-by-firewall", kFirewall, kNote, 0) \
  X(kPortInUse, "port-in-use", kHealth, kError, 0) \
  X(kPortKeptOpen, "port-kept-open", kFirewall, kWarning, 0) \
  X(kPortNotPublished, "port-not-published", kHealth, kError, 0) \
  X(kPortsNotReserved, "ports-not-reserved", kHealth, kWarning, 0) \
  X(kProcessLimit, "process-limit", kLimits, kWarning, 0) \
  X(kQuorumAtRisk, "quorum-at-risk", kHealth, kWarning, 0) \
  X(kQuorumLost, "quorum-lost", kHealth, kError, 0) \
  X(kRecoveryWaiting, "recovery-waiting", kHealth, kWarning, 0) \
  X(kReleasePending, "release-pending", kHealth, kWarning, 0) \
  X(kRoleChangeFailed, "role-change-failed", kHealth, kWarning, 0) \
  X(kRootCaExpired, "root-ca-expired", kCertificate, kError, kRechecked) \
  X(kRootCaUnknown, "root-ca-unknown", kHealth, kError, 0) \
  X(kRouteOverlap, "route-overlap", kHealth, kWarning, 0) \
  X(kRoutingMesh, "routing-mesh", kHealth, kError, 0) \
  X(kRoutingMeshIpv4Only, "routing-mesh-ipv4-only", kHealth, kWarning, 0) \
  X(kRoutingRuleFirst, "routing-rule-first", kHealth, kWarning, 0) \
  X(kServiceLabelIgnored, "service-label-ignored", kHealth, kWarning, 0) \
  X(kSettingIgnored, "setting-ignored", kHealth, kWarning, 0) \
  X(kSlotWaiting, "slot-waiting", kHealth, kWarning, 0) \
  X(kSourceFilterDrops, "source-filter-drops", kHealth, kError, 0) \
  X(kSpoofCheckUnavailable, "spoof-check-unavailable", kHealth, kWarning, 0) \
  X(kStaleAddress, "stale-address", kHealth, kWarning, kFailsRequests) \
  X(kStopWaiting, "stop-waiting", kHealth, kWarning, 0) \
  X(kSubnetFull, "subnet-full", kHealth, kError, 0) \
  X(kSubnetHidesServer, "subnet-hides-server", kHealth, kError, 0) \
  X(kTaskExiting, "task-exiting", kHealth, kError, kFailsRequests) \
  X(kTaskFailing, "task-failing", kHealth, kError, kFailsRequests) \
  X(kTaskImagesDiffer, "task-images-differ", kHealth, kWarning, 0) \
  X(kTaskRecovering, "task-recovering", kHealth, kWarning, 0) \
  X(kTaskUnschedulable, "task-unschedulable", kHealth, kError, 0) \
  X(kTaskWaiting, "task-waiting", kHealth, kWarning, kFailsRequests) \
  X(kTcpCorrupted, "tcp-corrupted", kHealth, kError, 0) \
  X(kTerminalLimit, "terminal-limit", kLimits, kWarning, 0) \
  X(kTooManySourceRoutes, "too-many-source-routes", kHealth, kWarning, 0) \
  X(kUnknownAddress, "unknown-address", kHealth, kError, 0) \
  X(kUnknownName, "unknown-name", kHealth, kError, kFailsRequests) \
  X(kVersionMismatch, "version-mismatch", kHealth, kError, 0) \
  X(kVersionSkew, "version-skew", kHealth, kNote, 0) \
  X(kVolumeFull, "volume-full", kHealth, kWarning, 0) \
  X(kVolumeLeftBehind, "volume-left-behind", kHealth, kWarning, 0) \
  X(kWorkloadChanged, "workload-changed", kHealth, kError, 0)
// clang-format on

enum class Code : uint8_t {
#define SHOAL_CODE_ID(id, ...) id,
  SHOAL_CODES(SHOAL_CODE_ID)
#undef SHOAL_CODE_ID
};

struct CodeInfo {
  std::string_view name;
  Category category = Category::kHealth;
  Severity severity = Severity::kWarning;
  unsigned traits = 0;

  bool has(CodeTrait trait) const { return (traits & trait) != 0; }
};

const CodeInfo& info_of(Code code);
// A name that only a later release knows gets the defaults.
CodeInfo info_of(std::string_view name);
std::string_view checklist_line(Category category);

// Protobuf messages carry a code as its name.
inline bool operator==(std::string_view name, Code code) { return name == info_of(code).name; }

}  // namespace shoal

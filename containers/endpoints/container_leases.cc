#include "containers/endpoints/container_leases.h"

#include <algorithm>

#include "base/types/error_reason.h"
#include "containers/endpoints/container_attachments.h"
#include "containers/table/container.h"
#include "model/container/driver_options.h"
#include "model/wire/common_wire.h"

namespace shoal::worker {
namespace {

constexpr char kSuspendedProblem[] = "a later lease has its address";
constexpr char kForcedProblem[] = "it was disconnected by force";
constexpr char kEndedProblem[] = "its lease has ended";

bool is_running(const containers::Container& record) {
  return record.status().state() == containers::ContainerStatus::RUNNING;
}

bool is_active(const containers::Container& record) {
  return is_running(record) || record.status().state() == containers::ContainerStatus::RESTARTING;
}

const containers::Lease* find_lease(const containers::Container& record,
                                    const std::string& network) {
  const auto found = record.status().leases().find(network);
  return found == record.status().leases().end() ? nullptr : &found->second;
}

containers::Lease lease_of(common::Endpoint endpoint, bool held) {
  const std::string name = endpoint.spec().name();
  endpoint.clear_spec();
  endpoint.clear_ports();
  endpoint.mutable_spec()->set_name(name);
  containers::Lease lease;
  lease.set_confirmed_at(endpoint.created_at());
  lease.set_held(held);
  *lease.mutable_endpoint() = std::move(endpoint);
  return lease;
}

// The decoder of the managers' messages would refuse a local endpoint, which has no node.
std::optional<StoredLease> stored_lease(const containers::Container& record,
                                        const containers::Lease& lease) {
  const common::Endpoint& stored = lease.endpoint();
  if (!is_id(stored.id())) return std::nullopt;
  StoredLease out{.endpoint = {EndpointId(stored.id()), NetworkId(stored.network_id()),
                               NodeId(stored.node_id())},
                  .confirmed_at = {lease.confirmed_at()}};
  manager::Endpoint& endpoint = out.endpoint;
  endpoint.spec.name = record.spec().name();
  for (const std::string& text : stored.addresses()) {
    if (const Result<Prefix> address = Prefix::parse(text)) endpoint.addresses.push_back(*address);
  }
  if (const Result<Mac> mac = Mac::parse(stored.mac())) endpoint.mac = *mac;
  endpoint.version = stored.version();
  endpoint.task_id = manager::TaskId(stored.task_id());
  if (lease.has_generation()) out.generation = lease.generation();
  return out;
}

std::optional<containers::Lease> lease_to_review(const containers::Container& record,
                                                 size_t index) {
  const containers::Lease* const lease =
      find_lease(record, attachments_of(record.spec()).at(index).network());
  if (lease != nullptr && lease->stays_off()) return std::nullopt;
  if (!is_running(record)) {
    return lease != nullptr && lease->held() ? std::optional(*lease) : std::nullopt;
  }
  if (static_cast<int>(index) >= record.status().endpoints_size()) return std::nullopt;
  if (lease != nullptr) return *lease;
  return lease_of(record.status().endpoints(static_cast<int>(index)), false);
}

LeaseVerdict judge(containers::Lease& lease, const LeaseReport& report, bool running,
                   bool is_task) {
  using enum LeaseReport::State;
  lease.set_held(report.held);
  if (!report.ifname.empty()) lease.set_ifname(report.ifname);
  if (report.generation) lease.set_generation(*report.generation);
  if (report.state == kAttached || (report.state == kDetached && !running)) {
    lease.clear_problem();
    return LeaseVerdict::kSettled;
  }
  if (report.state == kSuspended || report.state == kDisconnected) {
    lease.set_stays_off(report.state == kDisconnected);
    lease.set_problem(lease.stays_off() ? kForcedProblem : kSuspendedProblem);
    return LeaseVerdict::kSettled;
  }
  if (lease.problem().empty() || lease.problem() == kSuspendedProblem) {
    lease.set_problem(kEndedProblem);
  }
  lease.set_confirmed_at(std::max(lease.confirmed_at(), report.confirmed_at.nanoseconds));
  // 0.5.0 did not record why a lease ended, so an operator may have ended it.
  const bool may_be_forced = !is_task && !report.held && !lease.has_generation();
  if (!running || may_be_forced) return LeaseVerdict::kSettled;
  return report.can_attach ? LeaseVerdict::kReconnect : LeaseVerdict::kWait;
}

}  // namespace

void adopt_leases(containers::Container& record) {
  if (is_task_spec(record.spec()) || !is_active(record)) return;
  const Attachments all = attachments_of(record.spec());
  for (int i = 0; i < record.status().endpoints_size() && i < std::ssize(all); ++i) {
    const common::Endpoint& endpoint = record.status().endpoints(i);
    containers::Lease& lease =
        (*record.mutable_status()->mutable_leases())[all[static_cast<size_t>(i)].network()];
    if (lease.endpoint().id() != endpoint.id()) lease = lease_of(endpoint, true);
  }
}

std::vector<StoredLease> held_leases(const containers::Container& record) {
  std::vector<StoredLease> out;
  for (const containers::Attachment& each : attachments_of(record.spec())) {
    const containers::Lease* const lease = find_lease(record, each.network());
    if (lease == nullptr || !lease->held()) continue;
    if (auto stored = stored_lease(record, *lease)) out.push_back(std::move(*stored));
  }
  return out;
}

bool has_leases(const containers::Container& record) {
  const auto counts = [&](const auto& each) { return each.second.held() || is_active(record); };
  const auto& leases = record.status().leases();
  return !is_task_spec(record.spec()) && std::any_of(leases.begin(), leases.end(), counts);
}

bool stays_off(const containers::Container& record, const std::string& network) {
  const containers::Lease* const lease = find_lease(record, network);
  return lease != nullptr && lease->stays_off();
}

std::optional<LeaseClaim> claim_of(const containers::Container& record, const std::string& network,
                                   bool automatic) {
  if (is_task_spec(record.spec())) return std::nullopt;
  LeaseClaim claim{.lost = has_lost(record, network), .automatic = automatic};
  if (const containers::Lease* const lease = find_lease(record, network)) {
    claim.last = stored_lease(record, *lease);
  }
  return claim;
}

std::string earlier_ifname(const containers::Container& record, const std::string& network,
                           const common::EndpointSpec& spec) {
  const auto chosen_by = [](const common::EndpointSpec& each) {
    const auto option = each.driver_options().find(std::string(manager::kIfnameOption));
    return option == each.driver_options().end() ? std::string() : option->second;
  };
  const containers::Lease* const lease = find_lease(record, network);
  // An endpoint without an interface of its own reports the loopback.
  if (lease == nullptr || lease->ifname() == "lo" || !chosen_by(spec).empty()) return "";
  for (const containers::Attachment& other : record.spec().networks()) {
    if (chosen_by(other.spec()) == lease->ifname()) return "";
  }
  return lease->ifname();
}

Result<common::Endpoint> note_attach(containers::Container& record, const std::string& network,
                                     const Result<Attached>& attached) {
  auto& leases = *record.mutable_status()->mutable_leases();
  if (!attached) {
    const bool final = attached.error().reason == ErrorReason::kStaysDisconnected;
    if (!final || !leases.contains(network)) return attached.error();
    containers::Lease& lease = leases[network];
    lease.set_held(false);
    lease.set_stays_off(true);
    lease.set_problem(attached.error().message);
    return lease.endpoint();
  }
  common::Endpoint endpoint = manager::wire::to_wire(attached->endpoint);
  if (is_task_spec(record.spec())) {
    leases.erase(network);
    return endpoint;
  }
  containers::Lease& lease = leases[network];
  const bool resumed = lease.endpoint().id() == endpoint.id();
  const int64_t confirmed_at = resumed ? lease.confirmed_at() : endpoint.created_at();
  lease = lease_of(endpoint, true);
  lease.set_confirmed_at(confirmed_at);
  lease.set_ifname(attached->ifname);
  if (attached->generation || endpoint.node_id().empty()) {
    lease.set_generation(attached->generation.value_or(0));
  }
  return endpoint;
}

bool refers_to(const containers::Container& record, const EndpointId& endpoint) {
  const auto is_it = [&](const common::Endpoint& each) { return each.id() == endpoint.view(); };
  const auto& leases = record.status().leases();
  return std::ranges::any_of(record.status().endpoints(), is_it) ||
         std::any_of(leases.begin(), leases.end(),
                     [&](const auto& each) { return is_it(each.second.endpoint()); });
}

std::optional<manager::Endpoint> endpoint_to_review(const containers::Container& record,
                                                    size_t index) {
  const std::optional<containers::Lease> lease = lease_to_review(record, index);
  const std::optional<StoredLease> stored = lease ? stored_lease(record, *lease) : std::nullopt;
  return stored ? std::optional(stored->endpoint) : std::nullopt;
}

LeaseVerdict note_report(containers::Container& record, size_t index, const LeaseReport& report) {
  std::optional<containers::Lease> lease = lease_to_review(record, index);
  if (!lease) return LeaseVerdict::kSettled;
  const bool is_task = is_task_spec(record.spec());
  const LeaseVerdict verdict = judge(*lease, report, is_running(record), is_task);
  const std::string network = attachments_of(record.spec()).at(index).network();
  auto& leases = *record.mutable_status()->mutable_leases();
  if (is_task && lease->problem().empty()) {
    leases.erase(network);
  } else {
    leases[network] = std::move(*lease);
  }
  return verdict;
}

void note_problem(containers::Container& record, const std::string& network, const Error& error) {
  (*record.mutable_status()->mutable_leases())[network].set_problem(error.message);
}

bool have_same_leases(const containers::Container& one, const containers::Container& other) {
  const auto& leases = one.status().leases();
  return leases.size() == other.status().leases().size() &&
         std::all_of(leases.begin(), leases.end(), [&](const auto& each) {
           const containers::Lease* const same = find_lease(other, each.first);
           return same != nullptr && same->SerializeAsString() == each.second.SerializeAsString();
         });
}

std::vector<EndpointId> end_leases(containers::Container& record) {
  std::vector<EndpointId> ids;
  for (auto& [network, lease] : *record.mutable_status()->mutable_leases()) {
    ids.emplace_back(lease.endpoint().id());
    lease.set_held(false);
    if (!lease.stays_off()) lease.clear_problem();
  }
  std::ranges::sort(ids);  // The order of a map of Protobuf differs between processes.
  return ids;
}

bool must_save_before_release(const containers::Container& record) {
  return record.spec().restart().condition() != containers::RestartPolicy::NO;
}

bool has_lost(const containers::Container& record, const std::string& network) {
  const containers::Lease* const lease = find_lease(record, network);
  return lease != nullptr && !lease->problem().empty() && is_active(record);
}

containers::Container as_connected(containers::Container record) {
  if (record.status().leases().empty()) return record;
  Attachments all = attachments_of(record.spec());
  containers::ContainerStatus& status = *record.mutable_status();
  for (size_t i = all.size(); i-- > 0;) {
    if (!has_lost(record, all[i].network())) continue;
    const int at = static_cast<int>(i);
    if (at < status.endpoints_size()) status.mutable_endpoints()->DeleteSubrange(at, 1);
    status.mutable_networks()->erase(all[i].network());
    take_out(all, i);
    record.mutable_spec()->mutable_networks()->Assign(all.begin(), all.end());
  }
  status.clear_leases();
  return record;
}

}  // namespace shoal::worker

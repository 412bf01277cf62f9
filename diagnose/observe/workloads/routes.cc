// Serves agent_workloads.proto.
#include "api/view/stats_view.h"
#include "base/codec/unicode.h"
#include "containers/engine/containers.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/trace/probes.h"
#include "diagnose/observe/workloads/symptoms.h"
#include "proto/container_control.pb.h"
#include "proto/control.pb.h"
#include "worker/assembly/worker.h"

namespace shoal::diagnose {
namespace {

using agent::ProbeFloatingIpsResponse;
using agent::ReadContainersResponse;

constexpr int kMaxReadContainers = 32;
constexpr uint32_t kMaxReadLines = 20;
constexpr size_t kMaxReadLineBytes = 300;
constexpr std::chrono::milliseconds kUsagePeriod{500};
constexpr std::chrono::seconds kOwnCallTimeout{1};
constexpr int kMaxProbedFloatingIps = 64;
constexpr uint32_t kFloatingPingSize = 84;

// A container without a readable log has no lines.
void read_log_tail(const AgentContext& node, const std::string& container, uint32_t lines,
                   ReadContainersResponse::Container& out) {
  containers::LogsRequest request;
  request.set_container(container);
  request.set_tail(lines);
  const auto view = node.containers.logs().open(request);
  while (view) {
    const std::vector<worker::LogReader::Line> chunk = (*view)->reader().read();
    if (chunk.empty()) return;
    for (const worker::LogReader::Line& line : chunk) {
      if (lines-- == 0) return;
      const std::string text = line.text.substr(0, line.text.find_last_not_of("\r\n") + 1);
      ReadContainersResponse::Line& added = *out.add_log();
      added.set_time(line.time.nanoseconds);
      added.set_text(escape_line(utf8_prefix(text, kMaxReadLineBytes)));
    }
  }
}

// One call for all containers would fail if one of them has gone.
std::vector<containers::ContainerStats> sample_usage(const agent::ReadContainersRequest& request,
                                                     api::Caller& caller) {
  std::vector<api::Pending<containers::StatsResponse>> pending;
  for (const std::string& container : request.containers()) {
    containers::StatsRequest one;
    one.add_containers(container);
    pending.push_back(caller.start(rpc::kContainerStats, one, kOwnCallTimeout));
  }
  std::vector<containers::ContainerStats> out(pending.size());
  for (size_t i = 0; i < pending.size(); ++i) {
    const auto answer = pending[i].get();
    if (answer && !answer->containers().empty()) out[i] = answer->containers(0);
  }
  return out;
}

Result<ReadContainersResponse> read_containers(const AgentContext& node,
                                               const agent::ReadContainersRequest& request,
                                               api::Caller& caller) {
  if (request.containers_size() > kMaxReadContainers || request.log_lines() > kMaxReadLines) {
    return invalid_argument("cannot read more than 32 containers or 20 lines in one call");
  }
  ReadContainersResponse out;
  for (const std::string& container : request.containers()) {
    read_log_tail(node, container, request.log_lines(), *out.add_containers());
  }
  if (!request.usage()) return out;
  const auto before = sample_usage(request, caller);
  caller.sleep(kUsagePeriod);
  const auto after = sample_usage(request, caller);
  for (size_t i = 0; i < after.size(); ++i) {
    const int64_t period = after[i].read_at() - before[i].read_at();
    if (before[i].read_at() == 0 || period <= 0 ||
        after[i].cpu().total() < before[i].cpu().total()) {
      continue;
    }
    ReadContainersResponse::Container& each = *out.mutable_containers(static_cast<int>(i));
    each.set_measured(true);
    each.set_milli_cpus((after[i].cpu().total() - before[i].cpu().total()) * 1000 /
                        static_cast<uint64_t>(period));
    each.set_memory_bytes(cli::working_set(after[i].memory()));
  }
  return out;
}

struct FloatingTarget {
  ProbeFloatingIpsResponse::Address* out = nullptr;
  Ip floating;
  std::optional<Ip> own{};  // of the holder
  uint16_t port = 0;
};

// Runs on the strand.
void complete_target(const worker::Catalogue& catalogue, const NodeId& holder,
                     FloatingTarget& target) {
  if (const auto node = catalogue.nodes().find(holder); node != catalogue.nodes().end()) {
    if (const auto& gossip = node->second.addresses.gossip) target.own = gossip->ip;
  }
  for (const auto& [id, service] : catalogue.services()) {
    if (target.port != 0 || std::ranges::count(service->floating, target.floating) == 0) continue;
    const auto port =
        std::ranges::find(service->ports, manager::Protocol::kTcp, &manager::ServicePort::protocol);
    if (port != service->ports.end()) target.port = port->published;
  }
}

void probe_targets(const std::vector<FloatingTarget>& targets, bool connect) {
  std::vector<LiveProbe> probes;
  for (const FloatingTarget& target : targets) {
    const auto add = [&](const Ip& address, ProbeFloatingIpsResponse::Probes& out) {
      if (!out.has_ping()) probes.push_back({{address}, kFloatingPingSize, out.mutable_ping()});
      if (connect && target.port != 0)
        probes.push_back({{address, target.port}, 0, out.mutable_connect()});
    };
    add(target.floating, *target.out->mutable_floating());
    if (target.own) add(*target.own, *target.out->mutable_own());
  }
  if (!probes.empty()) run_probes(probes);
}

Result<ProbeFloatingIpsResponse> probe_floating_ips(const AgentContext& node,
                                                    const agent::ProbeFloatingIpsRequest& request,
                                                    api::Caller& caller) {
  if (request.port() > UINT16_MAX)
    return invalid_argument("invalid port " + std::to_string(request.port()));
  const auto status = SHOAL_TRY(caller.call(rpc::kStatus, {}, kOwnCallTimeout));
  ProbeFloatingIpsResponse out;
  std::vector<FloatingTarget> targets;
  for (const control::FloatingIp& each : status.floating_ips()) {
    const bool wanted =
        request.addresses().empty() || std::ranges::count(request.addresses(), each.address()) != 0;
    if (!wanted || out.addresses_size() == kMaxProbedFloatingIps) continue;
    ProbeFloatingIpsResponse::Address& address = *out.add_addresses();
    address.set_address(each.address());
    address.set_state(each.state());
    address.set_holder(each.hostname());
    address.set_held_here(each.node_id() == status.node().id());
    if (each.state() != "held" || address.held_here()) continue;
    const Ip ip = SHOAL_TRY(Ip::parse(each.address()));
    targets.push_back(
        {.out = &address, .floating = ip, .port = static_cast<uint16_t>(request.port())});
    node.strand.call([&] {
      ObservedWorker* const part = node.parts().worker;
      if (part != nullptr)
        complete_target(part->worker().catalogue(), NodeId(each.node_id()), targets.back());
    });
  }
  if (request.port() == 0) probe_targets(targets, false);
  std::erase_if(targets, [](const FloatingTarget& each) {
    return each.out->floating().ping().outcome() == agent::ProbeResult::ANSWERED;
  });
  probe_targets(targets, true);
  return out;
}

}  // namespace

void add_workload_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  routes.add(rpc::kCheckWorkloads, std::bind_front(check_workloads, node));
  routes.add(rpc::kReadContainers, std::bind_front(read_containers, node));
  routes.add(rpc::kProbeFloatingIps, std::bind_front(probe_floating_ips, node));
}

}  // namespace shoal::diagnose

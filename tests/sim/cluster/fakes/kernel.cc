#include "tests/sim/cluster/fakes/kernel.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/types/list_changes.h"
#include "tests/sim/cluster/fakes/network.h"

namespace shoal::cluster_sim {

FakeKernel::FakeKernel(KernelTables& tables, DataPlaneTables& data_plane, Process& process,
                       worker::DataPlaneOptions options)
    : tables_(tables),
      data_plane_(data_plane),
      process_(process),
      options_(std::move(options)),
      loop_(process, std::bind_front(&FakeKernel::pass, this), options_.on_problems) {
  tables_.on_namespace_gone = data_plane_.on_tunnel_lost = [this] {
    if (has_state_) loop_.repair();
  };
}

FakeKernel::~FakeKernel() {
  tables_.on_namespace_gone = nullptr;
  data_plane_.on_tunnel_lost = nullptr;
}

void FakeKernel::set_state(worker::WorkerState state,
                           std::function<void(worker::PassResult)> done) {
  state_ = std::move(state);
  has_state_ = true;
  complete_ = complete_ || state_.complete;
  loop_.request(std::move(done));
}

worker::PassResult FakeKernel::pass() {
  worker::PassResult result;
  find_gone(result);
  if (const Status usable = check_kernel(); usable) {
    apply_locals(result);
    apply_overlays();
    apply_remotes();
    if (options_.on_probe_targets) choose_probes();
  } else {
    result.problems.push_back(usable.error());
    for (const worker::LocalEndpoint& local : state_.local) {
      result.endpoint_errors.emplace(local.id, usable.error());
    }
    for (const worker::OverlayNetwork& each : state_.networks) {
      result.network_errors.emplace(each.id, usable.error());
    }
  }
  apply_tunnel();
  for (const worker::DepartedEndpoint& departed : state_.departed) {
    if (!tables_.local.contains(departed.id)) result.departed.insert(departed.id);
  }
  if (tables_.on_pass) tables_.on_pass();
  return result;
}

Status FakeKernel::check_kernel() const {
  if (tables_.calls_fail) return kernel_refusal();
  if (tables_.overlays.empty() && tables_.taken_ports.contains(kDataPort)) {
    return conflict("another program uses the VXLAN port");
  }
  return ok_status();
}

// The daemon watches the namespaces itself, so it needs no containerd to notice their end.
void FakeKernel::find_gone(worker::PassResult& result) {
  auto known = std::exchange(gone_, {});
  for (const worker::LocalEndpoint& local : state_.local) {
    if (tables_.has_namespace(local.space)) continue;
    const std::string reason = "no such namespace: " + local.space.path;
    gone_.emplace(local.id, local.space);
    result.gone.insert(local.id);
    result.endpoint_errors.emplace(local.id, not_found(reason));
    if (known[local.id] == local.space) continue;
    process_.post([this, id = local.id, reason] { options_.on_endpoint_gone(id, reason); });
  }
}

void FakeKernel::apply_locals(worker::PassResult& result) {
  for (const worker::DepartedEndpoint& departed : state_.departed) tables_.local.erase(departed.id);
  for (const worker::LocalEndpoint& local : state_.local) {
    if (gone_.contains(local.id)) continue;
    if (std::ranges::count(state_.networks, local.network, &worker::OverlayNetwork::id) == 0) {
      result.endpoint_errors.emplace(local.id, not_found("its network is not known"));
      continue;
    }
    tables_.local[local.id] = local;
    result.attached[local.id] = {local.ifname.empty() ? "eth0" : local.ifname, 1450};
  }
  if (!complete_) return;
  std::erase_if(tables_.local,
                [&result](const auto& each) { return !result.attached.contains(each.first); });
}

void FakeKernel::apply_overlays() {
  std::set<NetworkId> used;
  tables_.vtep = {state_.data_path_address, state_.data_path_port};
  tables_.ingress_address.reset();
  for (const auto& [id, local] : tables_.local) {
    used.insert(local.network);
    if (!local.gate) continue;
    tables_.ingress_network = local.network;
    tables_.ingress_address = local.addresses.front().ip;
  }
  for (const worker::OverlayNetwork& each : state_.networks) tables_.overlays[each.id] = each;
  std::erase_if(tables_.overlays, [&used](const auto& each) { return !used.contains(each.first); });
}

void FakeKernel::apply_remotes() {
  const auto [removed, added] = list_changes(tables_.remote, state_.remote);
  Process::charge(Work::kObject, removed.size() + added.size());
  for (const worker::RemoteEndpoint* const remote : removed) {
    for (const Ip& ip : remote->ips) tables_.leftovers[{remote->network, ip}] = *remote;
  }
  tables_.remote = state_.remote;
  if (complete_) tables_.leftovers.clear();
}

void FakeKernel::apply_tunnel() {
  // The nodes are not known yet, and an adopted tunnel keeps its keys.
  if (!complete_ && state_.tunnel_hosts.empty()) return;
  data_plane_.tunnel_peers.clear();
  const auto needs_tunnel = [this](const auto& each) { return tables_.accepts(each.first, true); };
  if (std::ranges::none_of(tables_.overlays, needs_tunnel)) return;
  for (const worker::TunnelHost& host : state_.tunnel_hosts) {
    data_plane_.tunnel_peers.emplace(host.node, host);
  }
}

void FakeKernel::choose_probes() {
  constexpr uint32_t kEthernetMtu = 1500;
  models_.set_state(state_);
  for (const auto& [id, space] : gone_) models_.exclude(id);
  models_.update(kEthernetMtu);
  for (auto& [network, model] : models_.all()) model.take_changes();
  if (probes_ == models_.wanted().probes) return;
  probes_ = models_.wanted().probes;
  options_.on_probe_targets(probes_);
}

void FakeKernel::check_namespace(NamespaceRef ref, std::string /*ifname*/,
                                 std::function<void(Result<NamespaceRef>)> done) {
  process_.post([this, ref = std::move(ref), done = std::move(done)] {
    if (!tables_.has_namespace(ref)) return done(not_found("no such namespace: " + ref.path));
    done(ref);
  });
}

void FakeKernel::remove_all(Done done) {
  worker::WorkerState nothing;
  nothing.complete = true;
  set_state(std::move(nothing), [done = std::move(done)](const worker::PassResult& result) {
    done(result.problems.empty() ? ok_status() : Status(result.problems.front()));
  });
}

}  // namespace shoal::cluster_sim

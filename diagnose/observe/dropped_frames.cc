#include "diagnose/observe/dropped_frames.h"

#include <algorithm>

#include "diagnose/observe/parts.h"
#include "worker/kernel/guard.h"

namespace shoal::diagnose {

DroppedFrames name_dropped_frames(const worker::GuardDrops& drops, ObservedHost& host) {
  DroppedFrames out;
  const auto add_sender = [&](const EndpointId& id, const std::string& network,
                              const std::string& name) {
    const auto port = drops.ports.find(vxlan::port_name(id));
    if (port == drops.ports.end()) return;
    out.senders.push_back(
        {network, name.empty() ? id.str() : name, port->second.spoofed, port->second.over_rate});
  };
  std::map<NetworkId, std::string> names;
  for (const manager::Network* network : host.networks().book().networks()) {
    names.emplace(network->id, network->spec.name);
  }
  // A gateway endpoint is reported under the name of another endpoint of its workload.
  std::map<std::string, EndpointId> gateways;
  if (!drops.ports.empty()) gateways = host.networks().gateway_endpoints();
  for (const worker::Scope scope : {worker::Scope::kOverlay, worker::Scope::kLocal}) {
    for (const auto& [id, endpoint] : host.sandboxes().table().all(scope)) {
      const worker::Attachment& record = endpoint.record;
      names.try_emplace(record.endpoint.network_id, record.network_name);
      if (drops.ports.empty()) continue;
      const std::string& name = record.endpoint.spec.name;
      add_sender(id, record.network_name, name);
      if (const auto gateway = gateways.extract(worker::space_key(record.space))) {
        add_sender(gateway.mapped(), std::string(worker::kGwbridgeName), name);
      }
    }
  }
  for (const auto& [network, by_reason] : drops.networks) {
    const auto name = names.find(network);
    if (name == names.end()) continue;
    // A local network and an overlay may have the same name.
    for (const auto& [reason, frames] : by_reason) out.networks[name->second][reason] += frames;
  }
  std::ranges::stable_sort(out.senders, std::greater(), [](const DroppedFrames::Sender& sender) {
    return sender.spoofed + sender.over_rate;
  });
  out.senders.resize(std::min(out.senders.size(), DroppedFrames::kMaxSenders));
  return out;
}

std::map<std::string, uint64_t> status_counters(const DroppedFrames& frames) {
  std::map<std::string, uint64_t> out;
  for (const std::string_view reason : vxlan::kGuardReasons) {
    uint64_t& total = out["frames_dropped_" + std::string(reason) + "_total"];
    for (const auto& [network, by_reason] : frames.networks) {
      if (const auto found = by_reason.find(reason); found != by_reason.end())
        total += found->second;
    }
  }
  for (const DroppedFrames::Sender& sender : frames.senders) {
    const std::string who = sender.network + "/" + sender.endpoint;
    if (sender.spoofed != 0) out["frames_spoofed_by/" + who] += sender.spoofed;
    if (sender.over_rate != 0) out["frames_over_rate_by/" + who] += sender.over_rate;
  }
  return out;
}

}  // namespace shoal::diagnose

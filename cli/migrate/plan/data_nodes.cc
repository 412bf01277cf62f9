#include "cli/migrate/plan/data_nodes.h"

#include <algorithm>

#include "cli/migrate/plan/copies.h"
#include "cli/migrate/plan/placement.h"

namespace shoal::cli::migrate {
namespace {

// The search for volumes of higher slots ends after this many slots without one.
constexpr uint64_t kMaxSlotGap = 16;

std::set<std::string> volumes_of_slot(const Service& service, const Situation& situation,
                                      const Host& host, uint64_t slot) {
  const auto names = mount_sources(service, *situation.swarm.node(host.swarm_node), "volume", slot);
  return names ? *names : std::set<std::string>();
}

// Leaves out the volumes that all slots share.
std::set<std::string> own_volumes(const Service& service, const Situation& situation,
                                  const Host& host, uint64_t slot) {
  std::set<std::string> names = volumes_of_slot(service, situation, host, slot);
  for (const auto& name : volumes_of_slot(service, situation, host, slot + 1)) names.erase(name);
  return names;
}

struct SlotData {
  bool exists = false;
  bool is_shared = false;  // All slots on the host would use it.
  bool changed_in_shoal = false;
  uint64_t modified = 0;
};

SlotData data_on(const Service& service, const Situation& situation, const Host& host,
                 uint64_t slot) {
  std::set<std::string> names = own_volumes(service, situation, host, slot);
  SlotData data{.is_shared = names.empty()};
  if (data.is_shared) names = volumes_of_slot(service, situation, host, slot);
  for (const std::string& name : names) {
    data.changed_in_shoal = data.changed_in_shoal || flag_at(host.volume(name), "Shoal.Changed");
    for (const char* side : {kDockerSide, kShoalSide}) {
      const Value& copy = at(host.volume(name), side);
      data.exists = data.exists || number_at(copy, "Inodes") != 0;
      data.modified = std::max(data.modified, number_at(copy, "Modified"));
    }
  }
  return data;
}

std::vector<std::string> running_nodes(const Service& service, const Situation& situation) {
  if (service.phase == Phase::kUntouched) return service.nodes;
  const Service* const own = situation.shoal ? situation.shoal->service(service.name) : nullptr;
  if (own == nullptr || (own->has_slot_gaps && depends_on_slots(service.spec))) return {};
  std::vector<std::string> nodes;
  for (const std::string& node : own->nodes) {
    const Host* const host = situation.host_in_shoal(node);
    nodes.push_back(host == nullptr ? "" : host->swarm_node);
  }
  return nodes;
}

// Fills the slots that do not run from the record.
std::vector<std::string> with_recorded(std::vector<std::string> nodes, const Service& service) {
  std::vector<std::string> unused = service.nodes;
  for (const std::string& node : nodes) {
    if (const auto found = std::ranges::find(unused, node); found != unused.end()) {
      unused.erase(found);
    }
  }
  const bool by_slot = depends_on_slots(service.spec);
  nodes.resize(std::max(nodes.size(), service.nodes.size()));
  for (size_t slot = 0, next = 0; slot < service.nodes.size(); ++slot) {
    if (!nodes[slot].empty()) continue;
    if (by_slot) {
      nodes[slot] = service.nodes[slot];
    } else if (next < unused.size()) {
      nodes[slot] = unused[next++];
    }
  }
  return nodes;
}

}  // namespace

uint64_t count_slots(const Service& service, const Situation& situation) {
  if (!is_replicated(service.spec) || !depends_on_slots(service.spec)) return 0;
  uint64_t highest = 0;
  for (uint64_t slot = 1; slot <= std::min(highest + kMaxSlotGap, kMaxSlots); ++slot) {
    for (const Host& host : situation.hosts) {
      for (const std::string& name : own_volumes(service, situation, host, slot)) {
        if (host.has_volume(name)) highest = slot;
      }
    }
  }
  return highest;
}

std::vector<std::string> locate_data(const Service& service, const Situation& situation) {
  const std::vector<std::string> running = running_nodes(service, situation);
  std::vector<std::string> nodes = with_recorded(running, service);
  if (is_replicated(service.spec)) {
    const uint64_t replicas = number_at(service.spec, kReplicasPath);
    const uint64_t hosts = situation.hosts.size();
    nodes.resize(std::max({uint64_t{nodes.size()}, service.slots,
                           replicas == 0 ? hosts : std::min(replicas, hosts)}));
  }
  for (size_t slot = 0; slot < nodes.size(); ++slot) {
    const Host* const known = situation.host_in_swarm(nodes[slot]);
    if (known == nullptr) nodes[slot].clear();
    if (slot < running.size() && !running[slot].empty()) continue;
    SlotData best = known == nullptr ? SlotData() : data_on(service, situation, *known, slot + 1);
    for (const Host& host : situation.hosts) {
      const SlotData data = data_on(service, situation, host, slot + 1);
      if (!data.exists || (best.exists && data.modified <= best.modified)) continue;
      if (known != nullptr && !data.changed_in_shoal) continue;
      if (data.is_shared && std::ranges::count(nodes, host.swarm_node) != 0) continue;
      best = data;
      nodes[slot] = host.swarm_node;
    }
  }
  return nodes;
}

std::vector<std::string> starting_nodes(const Service& service, const Situation& situation,
                                        size_t count) {
  std::vector<std::string> nodes = locate_data(service, situation);
  nodes.resize(std::min(nodes.size(), count));
  while (!nodes.empty() && nodes.back().empty()) nodes.pop_back();
  // A slot without data can run anywhere, but the later slots must keep their numbers.
  if (!nodes.empty() && depends_on_slots(service.spec)) {
    std::ranges::replace(nodes, std::string(), std::string(nodes.back()));
  }
  std::erase(nodes, "");
  return nodes;
}

}  // namespace shoal::cli::migrate

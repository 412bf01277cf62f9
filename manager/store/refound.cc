#include "manager/store/refound.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "model/swarm_vnis.h"

namespace shoal::manager {
namespace {

void make_manager(Node& node, const Refounding& how) {
  node.spec.role = node.certified_role = Role::kManager;
  node.raft_id = how.raft_id;
  node.addresses.control = how.control;
  node.version = how.index;
}

void make_worker(Node& node, uint64_t index) {
  if (node.spec.role == Role::kWorker && node.raft_id == 0) return;
  node.spec.role = Role::kWorker;
  node.raft_id = 0;
  node.version = index;
}

// The lost changes allocated from the cursors onward. The jump depends on the generation, so that
// two restores of one backup continue at different places.
Ip jumped(const Prefix& window, const Ip& cursor, uint64_t generation) {
  constexpr unsigned __int128 kMaxSpan = 1U << 16;
  const unsigned __int128 span = std::min(window.size(), kMaxSpan);
  const unsigned __int128 used =
      window.contains(cursor) ? cursor.number() - window.first().number() : 0;
  return window.first().plus((used + span * 3 / 8 + generation % (span / 4 + 1)) % window.size());
}

Vni jumped(Vni next, uint64_t generation) {
  constexpr uint32_t kStep = 1024;
  const uint32_t value = next.value + kStep * static_cast<uint32_t>(4 + generation % 64);
  return Vni{value <= Vni::kMax ? value : value - Vni::kMax + kFirstUpperVni.value};
}

void move_cursors(std::vector<Object>& objects, uint64_t generation) {
  std::map<std::pair<NetworkId, Prefix>, Ip> before;
  std::erase_if(objects, [&before](const Object& object) {
    const auto* cursor = std::get_if<AddressCursor>(&object);
    if (cursor != nullptr) before[{cursor->network_id, cursor->subnet}] = cursor->next;
    return cursor != nullptr;
  });
  std::vector<Object> cursors;
  for (const Object& object : objects) {
    const auto* network = std::get_if<Network>(&object);
    if (network == nullptr) continue;
    for (const Subnet& subnet : network->subnets) {
      const Ip next = jumped(subnet.ip_range.value_or(subnet.prefix),
                             before[{network->id, subnet.prefix}], generation);
      cursors.emplace_back(AddressCursor{network->id, subnet.prefix, next});
    }
  }
  objects.insert(objects.end(), cursors.begin(), cursors.end());
}

// A service counts as recovered if it is not newer than the mark, even if this host's clock is
// behind.
void await_nodes(std::vector<Object>& objects, WallTime now) {
  for (const Object& object : objects) {
    if (const auto* service = std::get_if<Service>(&object)) {
      now = std::max(now, service->created_at);
    }
  }
  for (Object& object : objects) {
    if (auto* node = std::get_if<Node>(&object)) node->recovery.awaited_since = now;
  }
}

// A move may have gone on after this state was saved, so none of its steps is safe to repeat. A
// slot may also have returned to a copy that it had left. The marks on the nodes tell which copy is
// live.
void abandon_moves(std::vector<Object>& objects, const Refounding& how) {
  std::set<ServiceId> stopped;
  for (Object& object : objects) {
    if (auto* record = std::get_if<SlotRecord>(&object)) record->left.clear();
    auto* move = std::get_if<DataMove>(&object);
    if (move == nullptr || move->stage >= DataMove::Stage::kClean) continue;
    for (const MovedService& service : move->services) {
      if (service.starts && move->holds_services()) stopped.insert(service.id);
    }
    move->stage = DataMove::Stage::kClean;
    move->failure = "the cluster was restored during the move";
    move->version = how.index;
  }
  for (Object& object : objects) {
    auto* service = std::get_if<Service>(&object);
    if (service == nullptr || !stopped.contains(service->id)) continue;
    service->stopped = false;
    service->started_at = how.now;
    service->version = how.index;
  }
}

bool is_pending_task(const Object& object) {
  const auto* task = std::get_if<Task>(&object);
  return task != nullptr && task->status.state == TaskState::kPending;
}

}  // namespace

Result<std::vector<Object>> refounded(std::vector<Object> objects, const Refounding& how) {
  bool has_cluster = false;
  bool has_self = false;
  uint64_t generation = 0;
  for (Object& object : objects) {
    if (auto* cluster = std::get_if<Cluster>(&object)) {
      has_cluster = true;
      cluster->generation = std::max(cluster->generation + 1, how.min_generation);
      generation = cluster->generation;
      if (how.is_backup) cluster->restored_generation = generation;
      cluster->next_vni = jumped(cluster->next_vni, generation);
      cluster->version = how.index;
      if (!how.worker_secret.empty()) cluster->worker_secret = how.worker_secret;
      if (!how.manager_secret.empty()) cluster->manager_secret = how.manager_secret;
    } else if (auto* node = std::get_if<Node>(&object)) {
      if (node->id == how.self.id) {
        has_self = true;
        make_manager(*node, how);
      } else {
        make_worker(*node, how.index);
      }
    }
  }
  if (!has_cluster) {
    return data_loss("cannot force a new cluster: the stored state contains no cluster");
  }
  if (!has_self) {
    Node self = how.self;
    self.created_at = how.now;
    make_manager(self, how);
    objects.emplace_back(std::move(self));
  }
  // The lost changes may have placed such a task, with other addresses than it would get now.
  std::erase_if(objects, is_pending_task);
  move_cursors(objects, generation);
  await_nodes(objects, how.now);
  abandon_moves(objects, how);
  return objects;
}

}  // namespace shoal::manager

#include "manager/orchestrator/wait_list.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "manager/orchestrator/placer.h"
#include "manager/orchestrator/port_swaps.h"

namespace shoal::manager {

void WaitList::clear() {
  needs_ = {};
  addresses_ = {};
}

void WaitList::update(const Service& service, const Decision& decision, WallTime now) {
  const auto has_task = [&decision](bool (*test)(const Task&)) {
    return std::ranges::any_of(decision.tasks, [test](const Task* task) { return test(*task); });
  };
  std::vector<Need> needs;
  if (decision.rooms.was_asked() || has_task(is_pending)) {
    needs.push_back(Need::kNode);
    if (needs_room(service.spec.task.reserved, service.spec.ports)) needs.push_back(Need::kRoom);
  }
  if (decision.plan.may_swap) needs.push_back(Need::kSwap);
  needs_.set(service.id, std::move(needs));

  std::vector<NetworkId> networks;
  if (has_task(lacks_address)) {
    for (const NetworkUse& use : service.spec.task.networks) networks.push_back(use.network);
    const Network* ingress = service.has_ingress() ? store_.ingress() : nullptr;
    if (ingress != nullptr) networks.push_back(ingress->id);
  }
  for (const NetworkId& network : networks) {
    const std::optional<WallTime> end = store_.next_quarantine_end(network, now);
    if (end) agenda_.wake_at(service.id, *end);
  }
  addresses_.set(service.id, std::move(networks));
}

void WaitList::remove(const ServiceId& service) {
  needs_.set(service, {});
  addresses_.set(service, {});
}

void WaitList::applied(const std::vector<Change>& changes) {
  const auto matters = [this](const Change& change) {
    if (const auto* task = std::get_if<Task>(&change.object)) {
      const Service* service = store_.service(task->service_id);
      return service != nullptr && has_host_ports(*service);
    }
    const auto* service = std::get_if<Service>(&change.object);
    return service != nullptr ? has_host_ports(*service)
                              : std::holds_alternative<Node>(change.object);
  };
  if (needs_.of(Need::kSwap).empty() || std::ranges::none_of(changes, matters)) return;
  for (const ServiceId& id : needs_.of(Need::kSwap)) agenda_.wake(id);
}

// Another obstacle counts too, because the message of a pending task lists the obstacles.
void WaitList::node_changed(const Node* before, const Node* after) {
  for (const ServiceId& id : needs_.of(Need::kNode)) {
    const Service* service = store_.service(id);
    if (service != nullptr && before != nullptr && after != nullptr) {
      const std::optional<Obstacle> obstacle = Scheduler::excludes(*before, service->spec.task);
      if (obstacle && obstacle == Scheduler::excludes(*after, service->spec.task)) continue;
    }
    agenda_.wake(id);
  }
}

bool WaitList::is_excluded(const ServiceId& service, const NodeId& node) const {
  const Service* waiting = store_.service(service);
  const Node* host = store_.node(node);
  return waiting == nullptr || host == nullptr || Scheduler::excludes(*host, waiting->spec.task);
}

void WaitList::room_changed(const NodeId& node) {
  for (const ServiceId& id : needs_.of(Need::kSwap)) agenda_.wake(id);
  for (const ServiceId& id : needs_.of(Need::kRoom)) {
    if (!is_excluded(id, node)) agenda_.wake(id);
  }
}

void WaitList::room_released(const NodeId& node, WallTime time) {
  for (const ServiceId& id : needs_.of(Need::kRoom)) {
    // Services that find room but no address would otherwise wake each other for ever.
    if (!addresses_.has(id) && !is_excluded(id, node)) agenda_.wake_at(id, time);
  }
}

void WaitList::copies_changed() {
  for (const ServiceId& id : needs_.of(Need::kNode)) agenda_.wake(id);
}

void WaitList::network_changed(const NetworkId& network) {
  for (const ServiceId& id : addresses_.of(network)) agenda_.wake(id);
}

}  // namespace shoal::manager

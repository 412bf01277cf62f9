#include "manager/dispatcher/service_views.h"

#include <algorithm>
#include <utility>

#include "model/container/ipv6_option.h"
#include "model/container/project.h"
#include "model/node_conditions.h"
#include "model/policy/match.h"
#include "model/project_services.h"
#include "model/settings/service_labels.h"
#include "model/task_conditions.h"
#include "model/weight.h"

namespace shoal::manager {
namespace {

// A removed replica does not count, because it gets no successor.
bool is_unstoppable(const Store& store, const Task& task) {
  if (task.desired != TaskState::kShutdown || !is_serving(task.status)) return false;
  const Node* node = store.node(task.node_id);
  return node != nullptr && cannot_stop_tasks(*node) && !is_shutting_down(*node);
}

// A stable slot gets its next task only later. A global task without one has lost its slot.
bool awaits_successor(const Store& store, const Task& task) {
  const bool global = task.slot == 0;
  bool expected = !global;
  for (const Task* other :
       global ? store.tasks_of_node(task.node_id) : store.tasks_of(task.service_id)) {
    if (other == &task || other->service_id != task.service_id || other->slot != task.slot)
      continue;
    const bool wanted = is_wanted(*other) && !other->is_over();
    if (wanted && is_serving(other->status)) return false;
    if (other->created_at > task.created_at && other->status.running_at != WallTime()) return false;
    expected = expected || wanted;
  }
  return expected;
}

bool is_backend(const Store& store, const Task& task) {
  if (is_unstoppable(store, task)) return !task.revocable && awaits_successor(store, task);
  return is_serving(task.status) && !is_leaving(store, task);
}

bool awaits_health(const Store& store, const Task& task) {
  const TaskReason reason = task.status.reason;
  return task.status.state == TaskState::kStarting &&
         (reason == TaskReason::kNone || reason == TaskReason::kUnhealthy) &&
         !is_stopping(task.status) && !is_leaving(store, task);
}

std::vector<Ip> ips_of(const Endpoint& endpoint) {
  std::vector<Ip> out;
  for (const Prefix& address : endpoint.addresses) out.push_back(address.ip);
  return out;
}

uint32_t weight_on(const Node* node) {
  if (node == nullptr) return 1;
  const Result<uint32_t> weight = weight_of(node->spec.labels);
  return weight.ok() ? *weight : 1;
}

}  // namespace

bool is_leaving(const Store& store, const Task& task) {
  if (!is_wanted(task)) return true;
  const Node* node = store.node(task.node_id);
  return node != nullptr && is_shutting_down(*node);
}

std::vector<ServicePort> ports_of(const Service& service, PublishMode mode) {
  std::vector<ServicePort> out;
  std::copy_if(service.ports.begin(), service.ports.end(), std::back_inserter(out),
               [mode](const ServicePort& port) { return port.mode == mode; });
  if (out.empty()) return out;
  return with_port_labels(std::move(out), parse_service_labels(service.spec));
}

void ServiceViews::begin() {
  clear();
  News nobody;
  for (const Service* service : store_.services()) {
    Told& told = told_[service->id];
    // With these two set, renew_service() does not visit the tasks.
    told.labels = service->spec.labels;
    told.host_ports = ports_of(*service, PublishMode::kHost);
    renew_service(*service, told, nobody);
  }
}

void ServiceViews::load(const Task& task) {
  if (!is_unstoppable(store_, task) && !is_backend(store_, task) && !awaits_health(store_, task)) {
    return;
  }
  const auto told = told_.find(task.service_id);
  if (told == told_.end() || store_.service(task.service_id) == nullptr || leads_to(task)) return;
  News nobody;
  renew_backends({task.id}, told->second, nobody);
}

void ServiceViews::clear() {
  told_.clear();
  changed_.clear();
  changed_unshared_.clear();
  held_until_ = {};
}

void ServiceViews::note_task(const Task& task, bool removed) {
  if (is_unstoppable(store_, task) || (!removed && is_backend(store_, task)) != leads_to(task)) {
    (is_shared(task) ? changed_[task.service_id].tasks : changed_unshared_[task.service_id])
        .insert(task.id);
  }
  const auto told = told_.find(task.service_id);
  if (told == told_.end()) return;
  const bool starts = told->second.of_project && !removed && awaits_health(store_, task);
  if (starts != told->second.starting.contains(task.id)) {
    changed_[task.service_id].tasks.insert(task.id);
  }
  const auto& unstoppable = told->second.unstoppable;
  for (auto old = unstoppable.lower_bound({task.slot, TaskId()});
       old != unstoppable.end() && old->first == task.slot; ++old) {
    changed_[task.service_id].tasks.insert(old->second);
  }
  if (removed || task.is_over()) told->second.unstoppable.erase({task.slot, task.id});
}

void ServiceViews::note(const Change& change) {
  if (const auto* service = std::get_if<Service>(&change.object)) {
    changed_[service->id].service = true;
  } else if (const auto* task = std::get_if<Task>(&change.object)) {
    note_task(*task, change.removed);
  } else if (const auto* endpoint = std::get_if<Endpoint>(&change.object)) {
    // Somebody may have detached it while its task runs.
    if (change.removed && !endpoint->task_id.empty()) {
      changed_[endpoint->service_id].tasks.insert(endpoint->task_id);
    }
  } else if (const auto* node = std::get_if<Node>(&change.object)) {
    // Its weight may be another, or a shutdown or a hang may have begun or ended.
    for (const Task* there : store_.tasks_of_node(node->id)) {
      if (!leads_to(*there) && !is_serving(there->status) &&
          there->status.state != TaskState::kStarting) {
        continue;
      }
      changed_[there->service_id].tasks.insert(there->id);
    }
  }
}

void ServiceViews::renew_unshared(size_t max_tasks, News& news) {
  for (; max_tasks > 0 && !changed_unshared_.empty(); --max_tasks) {
    auto& [id, tasks] = *changed_unshared_.begin();
    const TaskId task = tasks.extract(tasks.begin()).value();
    const auto told = told_.find(id);
    const bool exists = told != told_.end() && store_.service(id) != nullptr;
    if (exists && renew_backend(task, told->second, news)) news.backends[id].insert(task);
    if (tasks.empty()) changed_unshared_.erase(changed_unshared_.begin());
  }
}

ServiceViews::News ServiceViews::renew(Instant now, size_t max_tasks) {
  News news;
  size_t reviewed = 0;
  for (auto it = changed_.begin(); it != changed_.end();) {
    Changed& changed = it->second;
    if (!changed.overdue && due(it->first) > now) {
      ++it;
      continue;
    }
    // A small change stays whole, so that a replacement leaves no service without backends.
    Changed slice{std::exchange(changed.service, false), {}};
    while (reviewed < max_tasks && slice.tasks.size() < max_tasks && !changed.tasks.empty()) {
      slice.tasks.insert(slice.tasks.end(), changed.tasks.extract(changed.tasks.begin()));
    }
    reviewed += slice.tasks.size();
    renew(it->first, slice, news);
    changed.overdue = true;
    it = changed.tasks.empty() ? changed_.erase(it) : std::next(it);
  }
  renew_unshared(max_tasks, news);
  return news;
}

void ServiceViews::renew(const ServiceId& id, const Changed& changed, News& news) {
  const Service* service = store_.service(id);
  const auto before = told_.find(id);
  if (service == nullptr) {
    if (before == told_.end()) return;  // made and removed since
    for (const auto& backend : before->second.view.backends) news.left.push_back(backend.task);
    for (const auto& backend : before->second.unshared) news.tasks.push_back(backend.task);
    told_.erase(before);
    news.services.insert(id);
    return;
  }
  const bool fresh = before == told_.end();
  Told& told = fresh ? told_[id] : before->second;
  const std::pair was(told.of_project, told.shares_all);
  if ((fresh || changed.service) && (renew_service(*service, told, news) || fresh)) {
    news.services.insert(id);
  }
  std::set<TaskId> tasks = changed.tasks;
  if (fresh || was != std::pair(told.of_project, told.shares_all)) {
    for (const Task* task : store_.tasks_of(id)) tasks.insert(task->id);
  }
  tasks = renew_backends(std::move(tasks), told, news);
  if (!fresh && !tasks.empty()) news.backends[id].merge(tasks);
}

bool ServiceViews::renew_service(const Service& service, Told& told, News& news) const {
  told.spec_version = service.spec_version;
  told.of_project = is_of_project(service.spec.labels);
  told.shares_all =
      service.spec.labels.contains(kStackLabel) || parse_slot_labels(service.spec).stable;
  std::vector<ServicePort> host_ports = ports_of(service, PublishMode::kHost);
  if (service.spec.labels != told.labels || host_ports != told.host_ports) {
    for (const Task* task : store_.tasks_of(service.id)) {
      if (!task->is_over()) news.tasks.push_back(task->id);
    }
    told.labels = service.spec.labels;
    told.host_ports = std::move(host_ports);
  }
  ServiceView after{service.id, service.spec.name, ports_of(service, PublishMode::kIngress)};
  ServiceLabels labels = parse_service_labels(service.spec);
  after.client_affinity = service.spec.client_affinity || labels.client_affinity;
  after.policy = std::move(labels.policy);
  after.stack = policy::stack_of(service.spec.labels);
  after.floating = std::move(labels.floating);
  after.prefers_local = labels.prefers_local;
  if (after.policy != told.view.policy) news.policies.insert(service.id);
  const auto vips = store_.vips_of(service.id);
  const std::string project = project_of(service.spec.labels);
  for (const NetworkUse& use : service.spec.task.networks) {
    const Network* const stored = store_.network(use.network);
    if (stored != nullptr && stored->spec.swarm_scope) continue;
    ServiceView::Network network{use.network, use.aliases, {}};
    if (!project.empty()) network.aliases.push_back(project_tag(project));
    for (const std::string& name : labels.reserved_names) {
      network.aliases.push_back(std::string(kReservedNameTagPrefix) + name);
    }
    for (const Endpoint* vip : vips) {
      if (vip->network_id == use.network) network.vips = usable_ips(*vip, &service.spec.task);
    }
    after.networks.push_back(std::move(network));
  }
  ServiceView::Backends backends = std::exchange(told.view.backends, {});
  const bool differs = after != told.view;
  told.view = std::move(after);
  told.view.backends = std::move(backends);
  return differs;
}

std::set<TaskId> ServiceViews::renew_backends(std::set<TaskId> ids, Told& told, News& news) const {
  const bool had_none = told.healthy.empty();
  for (const TaskId& id : ids) {
    told.healthy.erase(id);
    told.starting.erase(id);
    const Task* const task = told.of_project ? store_.task(id) : nullptr;
    if (task == nullptr) continue;
    if (is_backend(store_, *task)) told.healthy.insert(id);
    if (awaits_health(store_, *task)) told.starting.insert(id);
  }
  if (had_none != told.healthy.empty()) ids.insert(told.starting.begin(), told.starting.end());
  std::erase_if(ids, [&](const TaskId& id) { return !renew_backend(id, told, news); });
  return ids;
}

bool ServiceViews::renew_backend(const TaskId& id, Told& told, News& news) const {
  const Task* task = store_.task(id);
  if (task != nullptr && is_unstoppable(store_, *task)) told.unstoppable.emplace(task->slot, id);
  const bool is_needed = told.healthy.empty() && told.starting.contains(id);
  std::optional<ServiceView::Backend> after;
  if (task != nullptr && (is_needed || is_backend(store_, *task))) {
    after = {id, task->node_id, {}, weight_on(store_.node(task->node_id))};
    const TaskSpec* const spec = store_.service(told.view.id)->task_of(task->revision);
    for (const Endpoint* endpoint : store_.endpoints_of_task(id)) {
      after->addresses[endpoint->network_id] = usable_ips(*endpoint, spec);
    }
  }
  const bool shared = after && (told.shares_all || !after->addresses.empty());
  if (const auto own = told.unshared.find(id); own != told.unshared.end() && (shared || !after)) {
    news.unshared.push_back({told.view.id, id, own->node});
    news.tasks.push_back(id);
    told.unshared.erase(own);
  } else if (after && !shared && told.unshared.insert(*after).second) {
    news.unshared.push_back({told.view.id, id, after->node});
  }
  ServiceView::Backends& backends = told.view.backends;
  const auto place = backends.find(id);
  const bool was = place != backends.end();
  if (was ? shared && *place == *after : !shared) return false;
  if (was) backends.erase(place);
  if (shared) backends.insert(*std::move(after));
  if (!after) news.left.push_back(id);
  return true;
}

std::vector<Ip> ServiceViews::usable_ips(const Endpoint& endpoint, const TaskSpec* spec) const {
  std::vector<Ip> out = ips_of(endpoint);
  if (spec == nullptr || std::ranges::none_of(out, &Ip::is_v6)) return out;
  const auto use = std::ranges::find(spec->networks, endpoint.network_id, &NetworkUse::network);
  if ((use != spec->networks.end() && options_disable_ipv6(use->driver_options)) ||
      (disables_ipv6_ != nullptr && disables_ipv6_(*spec))) {
    std::erase_if(out, [](const Ip& ip) { return ip.is_v6(); });
  }
  return out;
}

Instant ServiceViews::due(const ServiceId& id) const {
  const auto told = told_.find(id);
  if (told == told_.end()) return Instant{};
  // A new service never waits, and may take the name or a port that this one has just given up.
  const Service* service = store_.service(id);
  const bool same_spec = service != nullptr && service->spec_version == told->second.spec_version;
  // The labels hold the policy, which must not arrive later than a task that needs it.
  if (service != nullptr && !same_spec && service->spec.labels != told->second.labels) return {};
  return same_spec ? held_until_ : Instant{};
}

Instant ServiceViews::next_deadline() const {
  Instant next = changed_unshared_.empty() ? Instant::max() : Instant();
  for (const auto& [id, changed] : changed_) {
    next = std::min(next, changed.overdue ? Instant() : due(id));
  }
  return next;
}

const ServiceView* ServiceViews::view(const ServiceId& id) const {
  const auto found = told_.find(id);
  return found == told_.end() ? nullptr : &found->second.view;
}

std::vector<const ServiceView*> ServiceViews::views() const {
  std::vector<const ServiceView*> out;
  for (const auto& [id, told] : told_) out.push_back(&told.view);
  return out;
}

bool ServiceViews::leads_to(const Task& task) const {
  const ServiceView* of = view(task.service_id);
  return of != nullptr &&
         (of->backends.contains(task.id) || unshared(task.service_id, task.id) != nullptr);
}

bool ServiceViews::is_shared(const Task& task) const {
  const auto told = told_.find(task.service_id);
  return told == told_.end() || told->second.shares_all ||
         told->second.view.backends.contains(task.id) || !store_.endpoints_of_task(task.id).empty();
}

const ServiceView::Backend* ServiceViews::unshared(const ServiceId& service,
                                                   const TaskId& task) const {
  const auto told = told_.find(service);
  if (told == told_.end()) return nullptr;
  const auto found = told->second.unshared.find(task);
  return found == told->second.unshared.end() ? nullptr : &*found;
}

}  // namespace shoal::manager

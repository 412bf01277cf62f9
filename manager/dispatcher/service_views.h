// ServiceViews: what all nodes were told of services last, and what of it is to be told anew.
//
// A view follows from the store alone, and is told only when it differs: what a task says of
// itself, or how far an update is, tells nobody anything. Of what changed nothing else is looked
// at: neither the other tasks of the service nor other services, however many there are.
//
// A task whose node cannot stop it stays a backend until a successor has run. The node is not told
// to stop a backend, so after a repair the task leaves in the usual order.
//
// While a service of `shoal deploy` has no healthy task, its starting tasks are backends, as in
// Compose. Its clients would otherwise be refused, so this loses no request.
//
// Nothing sends connections to a backend without addresses, so only its own node is told of it.
// The exceptions are the services of a stack and those with stable slots: to prevent a second
// writer, other nodes must know whether these run.
//
// Pure, as the Dispatcher that it is a part of.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "base/ports/ports.h"
#include "manager/store/store.h"
#include "model/session_messages.h"

namespace shoal::manager {

inline constexpr size_t kSmallView = 200;  // backends

using BackendIds = std::map<ServiceId, std::set<TaskId>>;

class ServiceViews {
 public:
  // Reads a task's container spec, which pure code cannot parse.
  using DisablesIpv6 = bool (*)(const TaskSpec&);

  explicit ServiceViews(const Store& store, DisablesIpv6 disables_ipv6 = nullptr)
      : store_(store), disables_ipv6_(disables_ipv6) {}

  // Starts with views that have no backends. Call load() for each task, and then greet all nodes.
  void begin();
  void load(const Task& task);
  void clear();

  // After the store applied it.
  void note(const Change& change);

  struct Unshared {
    ServiceId service;
    TaskId task;
    NodeId node;
  };
  struct News {
    std::set<ServiceId> services;    // These are new, gone, or changed in more than their backends.
    BackendIds backends;             // These were added, removed or changed.
    std::vector<TaskId> left;        // were backends before
    std::vector<TaskId> tasks;       // whose nodes are told other labels or ports of their service
    std::set<ServiceId> policies;    // These services have another policy.
    std::vector<Unshared> unshared;  // These were added or removed, and concern one node each.
  };
  // Reviews about `max_tasks` tasks, and the others stay due. The rest of a view never waits.
  News renew(Instant now, size_t max_tasks);
  // Before `time`, renew() reports only services that were created, updated or removed.
  void hold_until(Instant time) { held_until_ = time; }
  // When renew() has something that was held back.
  Instant next_deadline() const;

  // As it was told last; null: there is none.
  const ServiceView* view(const ServiceId& id) const;
  std::vector<const ServiceView*> views() const;
  // Whether nodes send connections to it, as far as they were told.
  bool leads_to(const Task& task) const;
  // Returns true if all nodes are told of the task while it is a backend.
  bool is_shared(const Task& task) const;
  // Returns a backend that is in no view because it is not shared, or null.
  const ServiceView::Backend* unshared(const ServiceId& service, const TaskId& task) const;

 private:
  struct Told {
    ServiceView view;
    // For the nodes of its tasks alone.
    Labels labels;
    std::vector<ServicePort> host_ports;
    uint64_t spec_version = 0;
    // The slots and IDs of the tasks that their nodes cannot stop. They follow their successors.
    std::set<std::pair<uint32_t, TaskId>> unstoppable;
    bool of_project = false;
    bool shares_all = false;
    ServiceView::Backends unshared;
    // These two are kept only for a project's service.
    std::set<TaskId> healthy;
    std::set<TaskId> starting;
  };

  // To be looked at.
  struct Changed {
    bool service = false;
    std::set<TaskId> tasks;
    bool overdue = false;  // The last slice left these tasks over.
  };

  void note_task(const Task& task, bool removed);
  void renew_unshared(size_t max_tasks, News& news);
  void renew(const ServiceId& id, const Changed& changed, News& news);
  // Whether this changed the view.
  bool renew_service(const Service& service, Told& told, News& news) const;
  // Returns the tasks whose backends changed, which may include other starting tasks.
  std::set<TaskId> renew_backends(std::set<TaskId> ids, Told& told, News& news) const;
  bool renew_backend(const TaskId& id, Told& told, News& news) const;
  Instant due(const ServiceId& id) const;
  // Omits the IPv6 address if tasks of `spec`, which may be null, have none on that network.
  std::vector<Ip> usable_ips(const Endpoint& endpoint, const TaskSpec* spec) const;

  const Store& store_;
  DisablesIpv6 disables_ipv6_;
  std::map<ServiceId, Told> told_;
  std::map<ServiceId, Changed> changed_;
  BackendIds changed_unshared_;  // They cause no broadcast, so they never wait.
  Instant held_until_;
};

// Whether the task is to stop: it is unwanted, or its host is shutting down.
bool is_leaving(const Store& store, const Task& task);

// Those of a service that are published in this way, with what was drawn and what its labels add.
std::vector<ServicePort> ports_of(const Service& service, PublishMode mode);

}  // namespace shoal::manager

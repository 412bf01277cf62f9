#include "worker/sandbox/sandboxes.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/unanswered.h"
#include "base/types/check.h"
#include "worker/sandbox/external/external_endpoints.h"
#include "worker/sandbox/external/handovers.h"
#include "worker/sandbox/external/name_registrar.h"
#include "worker/sandbox/naming/default_bridge.h"

namespace shoal::worker {
namespace {

void log_store_error(const Status& status) {
  if (status) return;
  log::error("sandbox", "cannot update an endpoint record error={}", status.error().message);
}

bool has_extra_hosts(const EndpointTable& table, const NamespaceRef& space) {
  return std::ranges::any_of(table.in_namespace(space_key(space)), [](const SandboxEndpoint* each) {
    return !each->record.endpoint.spec.names.hosts.empty();
  });
}

// As in Docker, a link on the default bridge is also a line in hosts.
std::vector<HostsLine> linked_hosts(const EndpointTable& table, const NamespaceRef& space) {
  std::vector<HostsLine> out;
  for (const SandboxEndpoint* own : table.in_namespace(space_key(space), Scope::kLocal)) {
    if (!is_default_bridge(own->record.network_name)) continue;
    for (const std::string& text : own->record.endpoint.spec.names.links) {
      const Result<LinkSpec> link = parse_link(text);
      if (!link) continue;
      for (const SandboxEndpoint* target : table.named(link->endpoint)) {
        const manager::Endpoint& other = target->record.endpoint;
        if (!target->plumbed || other.network_id != own->record.endpoint.network_id) continue;
        std::string names = link->alias;
        if (is_host_name(other.spec.names.hostname)) names += " " + other.spec.names.hostname;
        if (link->alias != link->endpoint) names += " " + link->endpoint;
        for (const Prefix& address : other.addresses) out.push_back({address.ip, names});
      }
    }
  }
  return out;
}

}  // namespace

Sandboxes::Sandboxes(Ports ports)
    : ports_(std::move(ports)),
      resolvers_(ports_.resolvers),
      locks_([this](std::function<void()> work) { post(std::move(work)); }),
      registrar_(std::make_unique<NameRegistrar>(*this)),
      handovers_(std::make_unique<Handovers>(*this)),
      external_(std::make_unique<ExternalEndpoints>(*this)) {}

Sandboxes::~Sandboxes() {
  for (const Slot& each : slots_) SHOAL_CHECK(each.driver == nullptr, "drivers are removed first");
}

void Sandboxes::post(std::function<void()> work) { ports_.post(lifetime_.guard(std::move(work))); }

SandboxEndpoint* Sandboxes::find_attached(const EndpointId& id) {
  SandboxEndpoint* const endpoint = table_.find(id);
  return endpoint != nullptr && endpoint->attached() && !endpoint->leaving ? endpoint : nullptr;
}

void Sandboxes::save(const SandboxEndpoint& endpoint) {
  slot(endpoint.scope).store->save_endpoint(endpoint.record, log_store_error);
}

void Sandboxes::set_project(const EndpointId& id, const std::string& project) {
  SandboxEndpoint* const endpoint = find_attached(id);
  if (endpoint == nullptr) {
    // The overlay driver of a locked manager starts only after the containers are adopted.
    if (slot(Scope::kOverlay).driver == nullptr && pending_projects_.size() < kMaxAttachments) {
      pending_projects_[id] = project;
    }
    return;
  }
  Attachment& record = endpoint->record;
  if (record.project == project) return;
  record.project = project;
  save(*endpoint);
  const Status served = record.space.is_host() ? ok_status() : sync_resolver(record.space);
  if (!served) {
    log::warn("sandbox", "cannot update a resolver endpoint={} name={} error={}", id.str(),
              record.endpoint.spec.name, served.error().message);
  }
  slot(endpoint->scope).driver->announce(record, [] {});
}

void Sandboxes::set_policy(const EndpointId& id, manager::PolicyText policy) {
  SandboxEndpoint* const endpoint = table_.find(id);
  if (endpoint == nullptr) return;
  endpoint->record.endpoint.spec.policy = std::move(policy);
  if (find_attached(id) != nullptr) save(*endpoint);
  // On the default bridge, the policy decides which servers resolv.conf names.
  if (const Status served = sync_resolver(endpoint->record.space); !served) {
    log::warn("sandbox", "cannot update a resolver error={}", served.error().message);
  }
}

void Sandboxes::review_names() { registrar_->review(); }

void Sandboxes::add_driver(Scope scope, NetworkDriver& driver, EndpointStore& store) {
  SHOAL_CHECK(slot(scope).driver == nullptr, "a scope has one driver");
  slot(scope).driver = &driver;
  slot(scope).store = &store;
}

void Sandboxes::remove_driver(Scope scope) {
  slot(scope) = Slot();
  std::map<std::string, NamespaceRef> spaces;
  while (!table_.all(scope).empty()) {
    const Attachment& record = table_.all(scope).begin()->second.record;
    spaces.emplace(space_key(record.space), record.space);
    handovers_->forget(record.endpoint.id);
    table_.erase(EndpointId(record.endpoint.id));
  }
  for (const auto& [key, space] : spaces) {
    if (!resolvers_.serves(scope, space)) continue;
    const Status synced = sync_resolver(space);
    if (!synced) log::warn("sandbox", "cannot update a resolver error={}", synced.error().message);
  }
  for (const OperationPtr& operation : std::set(operations_)) {
    if (operation->scope != scope) continue;
    const auto abort = operation->abort;
    end(operation);
    if (abort) abort(operation->may_have_happened ? left_open() : daemon_stopping());
  }
  external_->on_driver_removed();
}

void Sandboxes::restore(Scope scope, Attachment record) {
  const bool moved = record.handed_over && handovers_->restore(record);
  const auto project = pending_projects_.extract(record.endpoint.id);
  if (!project.empty()) record.project = project.mapped();
  leases_.on_restored(record);
  SandboxEndpoint& endpoint = table_.insert(scope, std::move(record));
  endpoint.allocated_at = ports_.clock.now();
  table_.set_plumbed(endpoint, true);
  if (moved || !project.empty()) save(endpoint);
}

void Sandboxes::resume_removal(Scope scope, Attachment record, bool allocated) {
  const EndpointId id = record.endpoint.id;
  slot(scope).removals.emplace(id, Removal{std::move(record), true, allocated});
}

std::vector<SandboxResolvers::Member> Sandboxes::members(const NamespaceRef& space) const {
  std::vector<SandboxResolvers::Member> out;
  for (const SandboxEndpoint* endpoint : table_.in_namespace(space_key(space))) {
    const NetworkId& network = endpoint->record.endpoint.network_id;
    out.push_back({endpoint, slot(endpoint->scope).driver->network(network)});
  }
  return out;
}

Status Sandboxes::sync_resolver(const NamespaceRef& space) {
  const uint16_t port = resolvers_.port(space);
  const NetworkDriver* const local = slot(Scope::kLocal).driver;
  std::vector<Ip> host;
  if (local != nullptr && has_extra_hosts(table_, space)) host = local->host_addresses(space);
  const bool has_rules = local != nullptr && local->has_outgoing_rules(space);
  Status served =
      resolvers_.sync(space, members(space), host, linked_hosts(table_, space), has_rules);
  if (resolvers_.port(space) != port) {
    for (const SandboxEndpoint* each : table_.in_namespace(space_key(space))) table_.touch(*each);
  }
  return served;
}

void Sandboxes::review_host_gateway(const NamespaceRef& space) {
  if (has_extra_hosts(table_, space)) review_resolver(space);
}

void Sandboxes::review_resolver(const NamespaceRef& space) {
  if (resolvers_.port(space) == 0) return;
  if (const Status served = sync_resolver(space); !served) {
    log::warn("sandbox", "cannot update a resolver error={}", served.error().message);
  }
}

Status Sandboxes::sync(Scope scope, const NamespaceRef& space) {
  // The ingress endpoint is in the host's namespace, which has its own resolver and routes. A
  // handed-over endpoint may have no namespace yet.
  if (space.is_host()) return ok_status();
  Status served = sync_resolver(space);
  slot(scope).driver->update(space);
  return served;
}

Sandboxes::OperationPtr Sandboxes::begin(Scope scope, std::function<void(const Error&)> abort) {
  auto operation = std::make_shared<Operation>();
  operation->scope = scope;
  operation->abort = std::move(abort);
  operations_.insert(operation);
  return operation;
}

std::string Sandboxes::lock_key(const EndpointId& id, const NamespaceRef& space, bool handed_over) {
  return handed_over ? id.str() : space_key(space);
}

void Sandboxes::lock(const OperationPtr& operation, const std::string& key,
                     std::function<void()> next) {
  locks_.run(key, [operation, next = std::move(next)](std::function<void()> unlock) {
    if (operation->ended) return unlock();
    operation->unlock = std::move(unlock);
    next();
  });
}

void Sandboxes::end(const OperationPtr& operation) {
  operation->ended = true;
  if (operation->unlock) operation->unlock();
  operations_.erase(operation);
  waiting_.erase(operation);
}

void Sandboxes::detach(Scope scope, const std::string& network, const std::string& endpoint,
                       bool force, std::function<void(Status)> done) {
  if (slot(scope).driver == nullptr) return done(daemon_stopping());
  const Result<NetworkId> only =
      network.empty() ? Result<NetworkId>(NetworkId()) : slot(scope).driver->resolve(network);
  if (!only) return done(only.error());
  const auto found = table_.lookup(std::nullopt, *only, network, endpoint);
  if (!found) return done(found.error());
  if (table_.matches_by_chance(**found, endpoint)) {
    return done(
        not_found("this host has no endpoint \"" + endpoint + "\": see `shoal endpoint ls`"));
  }
  const OperationPtr operation = begin((*found)->scope, done);
  const auto start = step(operation, [this, operation, record = (*found)->record,
                                      done = std::move(done)](const Status& releasable) {
    if (!releasable) {
      end(operation);
      return done(releasable);
    }
    const EndpointId& id = record.endpoint.id;
    leases_.lose(id, LeaseReport::State::kDisconnected);
    finish_detach(operation, record, [this, id, done](const Status& detached) {
      leases_.notify(id);
      done(detached);
    });
  });
  if (force) return start(ok_status());
  slot(operation->scope).driver->when_releasable(start);
}

void Sandboxes::finish_detach(const OperationPtr& operation, const Attachment& record,
                              const std::function<void(Status)>& done) {
  queue_removal(operation, record, true, [this, operation, record, done] {
    ++slot(operation->scope).counters.detaches;
    log::info("sandbox", "detached endpoint={} name={} network={}", record.endpoint.id.str(),
              record.endpoint.spec.name, record.network_name);
    done(ok_status());
  });
}

void Sandboxes::remove(const EndpointId& id, std::function<void()> done) {
  const bool awaited = done != nullptr;
  if (!awaited) done = [] {};
  const SandboxEndpoint* const endpoint = table_.find(id);
  if (endpoint == nullptr) return done();
  queue_removal(begin(endpoint->scope, nullptr), endpoint->record, awaited, std::move(done));
}

void Sandboxes::on_namespace_gone(const EndpointId& id, const std::string& reason) {
  const SandboxEndpoint* const endpoint = table_.find(id);
  if (endpoint == nullptr || endpoint->leaving) return;
  log::info("sandbox", "removing an endpoint whose namespace is gone endpoint={} name={} reason={}",
            id.str(), endpoint->record.endpoint.spec.name, reason);
  remove(id, nullptr);
}

void Sandboxes::queue_removal(const OperationPtr& operation, const Attachment& record, bool awaited,
                              std::function<void()> done) {
  const EndpointId id = record.endpoint.id;
  // Another removal may come first, and a task may then use the ID in a new namespace.
  const auto target = [this, id, space = record.space]() -> SandboxEndpoint* {
    SandboxEndpoint* const endpoint = table_.find(id);
    if (endpoint == nullptr) return nullptr;
    return endpoint->record.handed_over || endpoint->record.space == space ? endpoint : nullptr;
  };
  if (SandboxEndpoint* const endpoint = target()) endpoint->leaving = true;
  const auto finish = [this, operation, done = std::move(done)] {
    end(operation);
    done();
  };
  const std::string key = lock_key(id, record.space, record.handed_over);
  const auto proceed = step(operation, [this, operation, id, awaited, target, finish] {
    if (target() == nullptr) return finish();
    operation->may_have_happened = true;
    take_down(operation, id, awaited, finish);
  });
  lock(operation, key, [this, target, proceed] {
    if (target() == nullptr || !observer_.before_removal) return proceed();
    observer_.before_removal(target()->record.endpoint, proceed);
  });
}

void Sandboxes::take_down(const OperationPtr& operation, const EndpointId& id, bool awaited,
                          std::function<void()> done) {
  SandboxEndpoint& endpoint = *table_.find(id);
  const Scope scope = endpoint.scope;
  const Attachment record = endpoint.record;
  const bool plumbed = endpoint.plumbed;
  const bool of_task = !record.endpoint.task_id.empty();
  endpoint.leaving = true;
  table_.set_plumbed(endpoint, false);
  handovers_->forget(id);
  slot(scope).removals.insert_or_assign(id, Removal{record, plumbed, true});

  // The disk and the kernel work concurrently, and the release waits for both.
  const auto pending = std::make_shared<int>(2);
  const auto part_done = step(operation, [=, this, done = std::move(done)] {
    if (--*pending != 0) return;
    if (of_task) slot(scope).store->forget_endpoint(id, log_store_error);
    table_.erase(id);
    wake_waiting();
    slot(scope).driver->release(record.endpoint, awaited, step(operation, done));
  });
  if (of_task || !endpoint.attached() || leases_.holds(id)) {
    part_done();
  } else {
    save_intent(scope, record, [part_done](const Status& saved) {
      log_store_error(saved);
      part_done();
    });
  }
  if (!plumbed) return part_done();
  const Status synced = sync(scope, record.space);
  if (!synced) log::warn("sandbox", "cannot update a resolver error={}", synced.error().message);
  slot(scope).driver->unplumb(
      record, step(operation, [this, part_done] { resolvers_.when_redirected(part_done); }));
}

// An intent holds only the fields that undo it. The driver has not validated the others yet, and
// the decoder would refuse some invalid values at the next start.
void Sandboxes::save_intent(Scope scope, const Attachment& record,
                            std::function<void(Status)> done) {
  constexpr size_t kMaxName = 255;  // bytes; no valid name is longer
  Attachment intent;
  intent.endpoint.id = record.endpoint.id;
  intent.endpoint.network_id = record.endpoint.network_id;
  intent.endpoint.spec.name = record.endpoint.spec.name.substr(0, kMaxName);
  intent.endpoint.spec.names.hostname = record.endpoint.spec.names.hostname.substr(0, kMaxName);
  intent.network_name = record.network_name;
  intent.space = record.space;
  intent.owner = record.owner;
  intent.reference = record.reference;
  intent.handed_over = record.handed_over;
  slot(scope).store->save_endpoint(std::move(intent), std::move(done));
}

void Sandboxes::on_unplumbed(Scope scope, const EndpointId& id) {
  advance_removal(scope, id, &Removal::in_kernel);
}

void Sandboxes::on_released(Scope scope, const EndpointId& id) {
  advance_removal(scope, id, &Removal::allocated);
}

void Sandboxes::advance_removal(Scope scope, const EndpointId& id, bool Removal::*finished) {
  Slot& owner = slot(scope);
  const auto found = owner.removals.find(id);
  if (found == owner.removals.end()) return;
  found->second.*finished = false;
  if (found->second.in_kernel || found->second.allocated) return;
  owner.store->forget_endpoint(id, log_store_error);
  const Attachment released = std::move(found->second.record);
  owner.removals.erase(found);
  registrar_->on_released(released);
  wake_waiting();
}

void Sandboxes::wake_waiting() {
  for (const auto& [operation, retry] : waiting_) ports_.post(step(operation, retry));
}

void Sandboxes::set_task(const manager::Endpoint& assigned) {
  SandboxEndpoint* const endpoint = table_.find(assigned.id);
  if (endpoint == nullptr) return;
  endpoint->record.endpoint.task_id = assigned.task_id;
  endpoint->record.endpoint.service_id = assigned.service_id;
}

}  // namespace shoal::worker

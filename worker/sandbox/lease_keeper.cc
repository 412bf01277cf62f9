#include "worker/sandbox/lease_keeper.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {
namespace {

bool satisfies(const manager::Endpoint& lease, const manager::EndpointSpec& spec) {
  const auto has = [&](const Ip& ip) {
    return std::ranges::count(lease.addresses, ip, &Prefix::ip) != 0;
  };
  return std::ranges::all_of(spec.addresses, has) && spec.mac.value_or(lease.mac) == lease.mac;
}

// The MAC returns with the address, because the neighbors may still have both in their caches.
LeaseTerms terms_after(const manager::Endpoint& last, const manager::EndpointSpec& spec) {
  LeaseTerms terms;
  for (const Prefix& address : last.addresses) {
    if (std::ranges::count(spec.addresses, address.ip.family(), &Ip::family) != 0) continue;
    terms.addresses.push_back(address.ip);
  }
  if (!spec.mac && !last.mac.is_zero()) terms.mac = last.mac;
  return terms;
}

}  // namespace

void LeaseKeeper::restore(const std::vector<StoredLease>& held) {
  awaiting_ = false;
  for (const StoredLease& lease : held) {
    entries_.try_emplace(lease.endpoint.id, Entry{lease}).first->second.presumed = false;
  }
  std::vector<EndpointId> others;
  for (const auto& [id, entry] : entries_) {
    if (entry.presumed) others.push_back(id);
  }
  for (const EndpointId& id : others) release(id, [](const Status&) {});
  for (const Sandboxes::Slot& slot : sandboxes_.slots_) {
    if (slot.driver != nullptr) slot.driver->on_leases_restored();
  }
}

// Every container has a hostname.
bool LeaseKeeper::may_hold(const manager::Endpoint& endpoint) const {
  return awaiting_ && !endpoint.spec.names.hostname.empty();
}

void LeaseKeeper::on_restored(const Attachment& record) {
  const manager::Endpoint& endpoint = record.endpoint;
  if (!may_hold(endpoint) || !record.owner.empty()) return;
  entries_.try_emplace(
      endpoint.id,
      Entry{.lease = {endpoint, record.generation, endpoint.created_at}, .presumed = true});
}

void LeaseKeeper::hold(const Attachment& record, Instant allocated_at) {
  const manager::Endpoint& endpoint = record.endpoint;
  entries_.try_emplace(endpoint.id,
                       Entry{{endpoint, record.generation, endpoint.created_at}, allocated_at});
}

bool LeaseKeeper::holds(const EndpointId& id) const {
  const auto found = entries_.find(id);
  if (found == entries_.end() || found->second.loss) return false;
  const manager::Endpoint& endpoint = found->second.lease.endpoint;
  const NetworkDriver* const driver = sandboxes_.slot(scope_of(endpoint)).driver;
  return driver == nullptr || driver->can_park(endpoint);
}

void LeaseKeeper::attach(Scope scope, AttachRequest request,
                         std::function<void(Result<Attached>)> done) {
  LeaseClaim claim = std::exchange(request.claim, std::nullopt).value_or(LeaseClaim());
  const EndpointId id = claim.last ? claim.last->endpoint.id : EndpointId();
  // A power failure may have taken the network out of the assignment cache.
  const Result<NetworkId> network = sandboxes_.slot(scope).driver->resolve(request.network);
  // On an overlay that was created again, a lost lease's names may have gained another owner too.
  const bool returns = scope == Scope::kOverlay && claim.automatic && claim.lost && !holds(id);
  if (claim.last && (scope_of(claim.last->endpoint) != scope ||
                     (network && !returns && *network != claim.last->endpoint.network_id))) {
    claim.last.reset();
  }
  if (!claim.last || !holds(id) || !satisfies(claim.last->endpoint, request.spec)) {
    if (!claim.last || holds(id)) release(id, [](const Status&) {});
    return allocate(scope, std::move(request), claim, std::move(done));
  }
  AttachRequest resuming = request;
  resuming.resumed = entries_.at(id).lease.endpoint;
  resuming.endpoint_id = id;
  auto resumed = [=, this, done = std::move(done)](const Result<Attached>& attached) {
    // The first assignments after a boot may have revoked the lease meanwhile.
    if (!attached && !holds(id)) return allocate(scope, request, claim, done);
    if (const auto entry = entries_.find(id); attached && entry != entries_.end()) {
      entry->second.lease.endpoint = attached->endpoint;
    }
    done(attached);
  };
  sandboxes_.attach(scope, std::move(resuming), std::move(resumed));
}

void LeaseKeeper::allocate(Scope scope, AttachRequest request, const LeaseClaim& claim,
                           std::function<void(Result<Attached>)> done) {
  const EndpointId last = claim.last ? claim.last->endpoint.id : EndpointId();
  if (claim.last) {
    const auto entry = entries_.find(last);
    const auto loss = entry == entries_.end() ? std::nullopt : entry->second.loss;
    if (claim.automatic && loss == LeaseReport::State::kDisconnected) {
      return done(
          conflict("it was disconnected by force").because(ErrorReason::kStaysDisconnected));
    }
    request.terms = terms_after(claim.last->endpoint, request.spec);
    if (claim.automatic && (claim.lost || loss)) {
      request.terms.replaces = last;
      request.terms.confirmed_at = (loss ? entry->second.lease : *claim.last).confirmed_at;
    }
  }
  auto allocated = [this, last, done = std::move(done)](const Result<Attached>& attached) {
    if (attached) {
      entries_.erase(last);
      const SandboxEndpoint& endpoint = *sandboxes_.table_.find(attached->endpoint.id);
      hold(endpoint.record, endpoint.allocated_at);
    }
    done(attached);
  };
  sandboxes_.attach(scope, std::move(request), std::move(allocated));
}

void LeaseKeeper::park(const EndpointId& id, const std::function<void(Status)>& done) {
  const SandboxEndpoint* const endpoint = sandboxes_.table_.find(id);
  if (endpoint == nullptr) return done(ok_status());
  sandboxes_.finish_detach(sandboxes_.begin(endpoint->scope, done), endpoint->record, done);
}

void LeaseKeeper::release(const EndpointId& id, const std::function<void(Status)>& done) {
  const bool parked = holds(id) && sandboxes_.table_.find(id) == nullptr;
  const auto entry = entries_.extract(id);
  if (!parked) return done(ok_status());
  const manager::Endpoint& endpoint = entry.mapped().lease.endpoint;
  // An overlay driver that starts later releases every assigned lease that it does not hold.
  NetworkDriver* const driver = sandboxes_.slot(scope_of(endpoint)).driver;
  if (driver == nullptr) return done(ok_status());
  const Sandboxes::OperationPtr operation = sandboxes_.begin(scope_of(endpoint), done);
  driver->release(endpoint, true, Sandboxes::step(operation, [this, operation, done] {
                    sandboxes_.end(operation);
                    done(ok_status());
                  }));
}

void LeaseKeeper::rename(const EndpointId& id, const std::string& name,
                         const std::function<void(Status)>& done) {
  const manager::Endpoint endpoint = entries_.at(id).lease.endpoint;
  NetworkDriver* const driver = sandboxes_.slot(scope_of(endpoint)).driver;
  if (driver == nullptr) return done(not_found("this host has no endpoint " + id.str()));
  const Sandboxes::OperationPtr operation = sandboxes_.begin(scope_of(endpoint), done);
  operation->may_have_happened = true;
  driver->rename(endpoint, name, Sandboxes::step(operation, [=, this](const Status& renamed) {
                   sandboxes_.end(operation);
                   done(renamed);
                 }));
}

LeaseReport LeaseKeeper::report(const manager::Endpoint& endpoint, bool hold) {
  using enum LeaseReport::State;
  LeaseReport out;
  if (const SandboxEndpoint* const own = sandboxes_.find_attached(endpoint.id)) {
    if (hold) this->hold(own->record, own->allocated_at);
    out.state = own->suspended ? kSuspended : kAttached;
    out.ifname = own->record.ifname;
  }
  if (const auto entry = entries_.find(endpoint.id); entry != entries_.end()) {
    out.state = entry->second.loss.value_or(out.state);
    out.generation = entry->second.lease.generation;
    out.confirmed_at = entry->second.lease.confirmed_at;
  }
  const NetworkDriver* const driver = sandboxes_.slot(scope_of(endpoint)).driver;
  if (driver != nullptr && driver->is_removed() && out.state != kDisconnected) out.state = kRevoked;
  out.held = holds(endpoint.id) && out.state != kRevoked;
  out.can_attach = driver != nullptr && driver->can_allocate(endpoint);
  return out;
}

void LeaseKeeper::lose(const EndpointId& id, LeaseReport::State loss) {
  const auto found = entries_.find(id);
  if (found == entries_.end() || found->second.loss) return;
  found->second.loss = loss;
  log::info("sandbox", "a container lost its lease endpoint={} name={} forced={}", id.str(),
            found->second.lease.endpoint.spec.name, loss == LeaseReport::State::kDisconnected);
  notify(id);
}

bool LeaseKeeper::confirm(const EndpointId& id, uint64_t generation) {
  const auto entry = entries_.find(id);
  if (entry != entries_.end() &&
      std::exchange(entry->second.lease.generation, generation) != generation) {
    notify(id);
  }
  SandboxEndpoint* const endpoint = sandboxes_.find_attached(id);
  if (endpoint == nullptr || endpoint->record.generation == generation) return false;
  endpoint->record.generation = generation;
  sandboxes_.save(*endpoint);
  return true;
}

void LeaseKeeper::confirm_until_now() {
  for (auto& [id, entry] : entries_) {
    if (!entry.loss) entry.lease.confirmed_at = sandboxes_.ports_.clock.wall();
  }
}

bool LeaseKeeper::set_suspended(const EndpointId& id, bool suspended) {
  SandboxEndpoint* const endpoint = sandboxes_.table_.find(id);
  if (endpoint == nullptr || std::exchange(endpoint->suspended, suspended) == suspended) {
    return false;
  }
  sandboxes_.table_.touch(*endpoint);
  notify(id);
  return true;
}

void LeaseKeeper::notify(const EndpointId& id) const {
  if (changed_) changed_(id);
}

}  // namespace shoal::worker

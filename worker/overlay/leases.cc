#include "worker/overlay/leases.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "model/container/long_names.h"

namespace shoal::worker {
namespace {

// Any lease may hold them, because a pending release remembers only its name.
bool asks_for_addresses(const manager::EndpointSpec& spec) {
  return !spec.addresses.empty() || spec.mac.has_value();
}

manager::EndpointSpec with_terms(const AllocateRequest& asked) {
  manager::EndpointSpec spec = asked.spec;
  const std::vector<Ip>& preferred = asked.terms.addresses;
  spec.addresses.insert(spec.addresses.end(), preferred.begin(), preferred.end());
  if (asked.terms.mac) spec.mac = asked.terms.mac;
  return spec;
}

// The address of one family may be free although that of the other is taken.
std::vector<LeaseTerms> fallbacks_of(const LeaseTerms& terms) {
  std::vector<LeaseTerms> out;
  if (terms.addresses.empty() && !terms.mac) return out;
  out.push_back({{}, {}, terms.replaces, terms.confirmed_at});
  if (terms.addresses.size() < 2) return out;
  for (const Ip& ip : terms.addresses) {
    out.insert(out.begin() + 1, {{ip}, terms.mac, terms.replaces, terms.confirmed_at});
  }
  return out;
}

}  // namespace

OverlayLeases::OverlayLeases(Ports& ports, const Catalogue& catalogue)
    : ports_(ports), catalogue_(catalogue), retry_timer_(ports.make_timer()) {}

void OverlayLeases::stop() {
  lifetime_.end();
  retry_timer_->cancel();
  for (const RequestPtr& request : std::exchange(requests_, {})) request->timer.reset();
  session_waiters_.clear();
}

void OverlayLeases::acquire(AllocateRequest asked, std::function<void(Result<Lease>)> done) {
  const auto request = std::make_shared<Request>();
  request->asked = std::move(asked);
  request->done = std::move(done);
  requests_.insert(request);
  if (request->asked.preallocated) return take_assigned(request);
  request->fallbacks = fallbacks_of(request->asked.terms);
  ask(request);
}

// A node with a session waits for its first assignments, which may revoke the lease.
void OverlayLeases::resume(const RequestPtr& request) {
  manager::Endpoint endpoint = request->asked.resumed.value_or(manager::Endpoint());
  if (!ports_.sandboxes.leases().holds(endpoint.id)) {
    return finish(request, conflict("the lease of endpoint " + endpoint.id.str() + " has ended"));
  }
  const auto network = catalogue_.networks().find(endpoint.network_id);
  const bool informed = assigned_ || request->timed_out || !ports_.managers.reachable();
  if (trust_ == LeaseTrust::kTrusted && network != catalogue_.networks().end() && informed) {
    endpoint.spec = request->asked.spec;
    endpoint.ports.clear();
    endpoint.created_at = ports_.clock.wall();  // It orders the endpoints of a namespace.
    return finish(request, Lease{std::move(endpoint), *network->second});
  }
  if (!request->timed_out && trust_ != LeaseTrust::kRemoved) return start_timer(request);
  finish(request, unavailable("this host cannot use its stored overlay addresses until a leader "
                              "accepts it: see `shoal status`"));
}

void OverlayLeases::set_trust(LeaseTrust trust) {
  if (std::exchange(trust_, trust) != trust) retry_waiting();
}

void OverlayLeases::take_assigned(const RequestPtr& request) {
  if (request->asked.resumed) return resume(request);
  const EndpointId& id = request->asked.id;
  const auto assigned = catalogue_.endpoints().find(id);
  if (assigned == catalogue_.endpoints().end()) {
    if (!request->timed_out) return start_timer(request);
    return finish(request, not_found("endpoint " + id.str() +
                                     " is not assigned to this node: its task has ended"));
  }
  const auto network = catalogue_.networks().find(assigned->second.network_id);
  if (network == catalogue_.networks().end()) {
    return finish(request, not_found("the network of endpoint " + id.str() +
                                     " was removed: its task cannot run"));
  }
  // The managers choose the name and the addresses. Their aliases are the service's, which must
  // resolve to the task only while it is healthy, so the caller's spec replaces them.
  Lease lease{assigned->second, *network->second};
  lease.endpoint.spec = request->asked.spec;
  lease.endpoint.spec.name = assigned->second.spec.name;
  finish(request, std::move(lease));
}

void OverlayLeases::ask(const RequestPtr& request) {
  request->name_in_use.reset();
  request->name_released = false;
  ports_.managers.hurry();
  const AllocateRequest& asked = request->asked;
  ports_.managers.attach(asked.id, asked.network, with_terms(asked), asked.terms, asked.deadline,
                         [this, watch = lifetime_.watch(), request](Result<Lease> lease) {
                           if (!watch.ended()) on_answer(request, std::move(lease));
                         });
}

void OverlayLeases::on_answer(const RequestPtr& request, Result<Lease> lease) {
  if (lease && lease->endpoint.id != request->asked.id) {
    return finish(request, internal_error("the manager answered with another endpoint's lease"));
  }
  if (lease) {
    manager::EndpointSpec& spec = lease->endpoint.spec;
    // The terms were not the user's request.
    spec.addresses = request->asked.spec.addresses;
    spec.mac = request->asked.spec.mac;
    return finish(request, std::move(lease));
  }
  if (lease.error().code != ErrorClass::kAlreadyExists || request->timed_out) {
    return on_refused(request, lease.error());
  }
  start_timer(request);
  if (request->name_released) return ask(request);
  if (!may_be_released_soon(with_terms(request->asked))) return on_refused(request, lease.error());
  request->name_in_use = lease.error();
}

void OverlayLeases::on_refused(const RequestPtr& request, Error error) {
  const bool taken = error.code == ErrorClass::kAlreadyExists;
  // A network may have other subnets now.
  const bool of_terms = taken || error.code == ErrorClass::kInvalidArgument;
  if (of_terms && !request->fallbacks.empty()) {
    request->asked.terms = std::move(request->fallbacks.back());
    request->fallbacks.pop_back();
    return ask(request);
  }
  if (taken && !request->asked.terms.replaces.empty()) {
    error.reason = ErrorReason::kStaysDisconnected;
  }
  finish(request, std::move(error));
}

void OverlayLeases::start_timer(const RequestPtr& request) {
  if (request->timer) return;
  request->timer = ports_.make_timer();
  request->timer->wake_at(std::min(request->asked.deadline, ports_.clock.now() + kManagerTimeout),
                          [this, weak = std::weak_ptr(request)] {
                            const RequestPtr late = weak.lock();
                            late->timed_out = true;
                            if (late->asked.preallocated) return take_assigned(late);
                            if (const auto error = late->name_in_use) on_refused(late, *error);
                          });
}

void OverlayLeases::finish(const RequestPtr& request, Result<Lease> lease) {
  request->timer.reset();
  requests_.erase(request);
  request->done(std::move(lease));
}

void OverlayLeases::retry_waiting() {
  for (const RequestPtr& request : std::set(requests_)) {
    if (!requests_.contains(request)) continue;
    if (request->asked.preallocated) {
      take_assigned(request);
    } else if (request->name_in_use && !may_be_released_soon(with_terms(request->asked))) {
      ask(request);
    }
  }
}

bool OverlayLeases::may_be_released_soon(const manager::EndpointSpec& spec) const {
  const std::string& name = spec.name;
  // The managers may hold a lease whose record this host lost in a power failure.
  if (!assigned_) return true;
  const bool releasing = !ports_.sandboxes.removals(Scope::kOverlay).empty() || !pending_.empty();
  if (releasing && asks_for_addresses(spec)) return true;
  const auto leaves = [](const SandboxEndpoint* other) {
    return other->scope == Scope::kOverlay && other->leaving;
  };
  const auto may_match = [&](const auto& item) {
    return item.second.empty() || item.second == short_form_of(name);
  };
  return std::ranges::any_of(ports_.sandboxes.table().named(name), leaves) ||
         std::ranges::any_of(pending_, may_match);
}

void OverlayLeases::rename(const EndpointId& id, const std::string& name,
                           std::function<void(Status)> done) {
  ports_.managers.hurry();
  ports_.managers.rename(
      id, name, ports_.clock.now() + kManagerTimeout,
      [watch = lifetime_.watch(), done = std::move(done)](const Status& renamed) {
        if (!watch.ended()) done(renamed);
      });
}

void OverlayLeases::when_reachable(std::function<void(Status)> done) {
  if (ports_.managers.reachable()) return done(ok_status());
  const uint64_t number = ++last_waiter_;
  SessionWaiter& waiter = session_waiters_[number];
  waiter = {std::move(done), ports_.make_timer()};
  waiter.timer->wake_at(ports_.clock.now() + kManagerTimeout, [this, number] {
    session_waiters_.extract(number).mapped().done(unavailable(
        "cannot release the endpoint's address because no manager is reachable: try again, or use "
        "--force to detach now and release the address when a manager is reachable"));
  });
}

void OverlayLeases::release(const manager::Endpoint& endpoint, bool awaited,
                            std::function<void()> done) {
  if (revoked_.erase(endpoint.id) != 0 || !endpoint.task_id.empty() ||
      ports_.sandboxes.leases().holds(endpoint.id)) {
    ports_.sandboxes.on_released(Scope::kOverlay, endpoint.id);
    retry_waiting();
    return done();
  }
  queue_release(endpoint);
  if (awaited && ports_.managers.reachable()) {
    const auto& removals = ports_.sandboxes.removals(Scope::kOverlay);
    const auto removal = removals.find(endpoint.id);
    const bool external = removal != removals.end() && !removal->second.record.owner.empty();
    return send_release(endpoint.id, external ? limit_wait(std::move(done)) : std::move(done));
  }
  send_pending();
  done();
}

// Calls `done` once: through the result, or after kExternalReleaseWait.
std::function<void()> OverlayLeases::limit_wait(std::function<void()> done) {
  const auto once = [left = std::make_shared<std::function<void()>>(std::move(done))] {
    if (const auto callback = std::exchange(*left, nullptr)) callback();
  };
  const std::shared_ptr<Timer> timer = ports_.make_timer();
  timer->wake_at(ports_.clock.now() + kExternalReleaseWait, once);
  return [timer, once] {
    timer->cancel();
    once();
  };
}

bool OverlayLeases::queue_release(const manager::Endpoint& endpoint) {
  return pending_.emplace(endpoint.id, short_form_of(endpoint.spec.name)).second;
}

void OverlayLeases::send_release(const EndpointId& id, std::function<void()> done) {
  if (!releasing_.insert(id).second) return done();
  ports_.managers.detach(
      id, [this, watch = lifetime_.watch(), id, done = std::move(done)](const Status& released) {
        if (watch.ended()) return;
        releasing_.erase(id);
        if (!released) {
          log::warn("worker", "cannot release a lease, will retry endpoint={} error={}", id.str(),
                    released.error().message);
          const Duration delay = kReleaseBackoff.after(release_delay_);
          const bool awaited = !requests_.empty();
          retry_timer_->wake_at(ports_.clock.now() + delay, [this, delay, awaited] {
            release_delay_ = awaited || !requests_.empty() ? Duration::zero() : delay;
            send_pending();
          });
          return done();
        }
        release_delay_ = Duration::zero();
        const std::string name = pending_.extract(id).mapped();
        for (const RequestPtr& request : requests_) {
          const bool same = name.empty() || name == short_form_of(request->asked.spec.name);
          if (same || asks_for_addresses(with_terms(request->asked))) request->name_released = true;
        }
        ports_.sandboxes.on_released(Scope::kOverlay, id);
        retry_waiting();
        send_pending();
        done();
      });
}

void OverlayLeases::send_pending() {
  if (lifetime_.ended() || !ports_.managers.reachable()) return;  // on_session() tries again
  for (const auto& [id, name] : pending_) {
    if (releasing_.size() >= kMaxReleasing) break;
    send_release(id, [] {});
  }
}

void OverlayLeases::on_session() {
  for (const auto& [number, waiter] : std::exchange(session_waiters_, {})) waiter.done(ok_status());
  send_pending();
}

void OverlayLeases::on_assignments(bool complete) {
  assigned_ = assigned_ || complete;
  send_pending();
  retry_waiting();
}

}  // namespace shoal::worker

// Sandboxes::Attach is one running attach. Its methods are the steps, in order; see sandboxes.h.
#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "model/container/ipv6_option.h"
#include "worker/sandbox/admission.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

class Sandboxes::Attach : public std::enable_shared_from_this<Attach> {
 public:
  Attach(Sandboxes& owner, Scope scope, AttachRequest request,
         std::function<void(Result<Attached>)> done)
      : owner_(owner),
        scope_(scope),
        driver_(*owner.slot(scope).driver),
        store_(*owner.slot(scope).store),
        request_(std::move(request)),
        done_(std::move(done)),
        operation_(owner.begin(scope, done_)) {
    std::array<uint8_t, 16> random{};
    owner_.ports_.rng.fill(random);
    id_ = preallocated() ? request_.endpoint_id : EndpointId::from_random(random);
    if (owned()) wanted_names_ = sanitize_names({request_.spec.name, request_.spec.aliases});
  }

  // The interface name is checked later, under the lock of the namespace.
  void start() { driver_.check_namespace(request_, "", then(&Attach::lock)); }

 private:
  // Returns a callback that keeps this attach alive and runs the given step unless it has ended.
  template <typename... Args>
  std::function<void(Args...)> then(void (Attach::*next)(Args...)) {
    return step(operation_, [self = shared_from_this(), next](Args... args) {
      // A step may destroy the callback that runs it, so it runs on a copy of the pointer.
      std::invoke(next, std::shared_ptr(self), args...);
    });
  }
  bool preallocated() const { return !request_.endpoint_id.empty(); }
  bool owned() const { return !request_.owner.empty(); }
  SandboxEndpoint& endpoint() { return *owner_.table_.find(id_); }

  void lock(const Result<NamespaceRef>& space) {
    if (!space) return answer(space.error());
    request_.space = *space;
    owner_.lock(operation_, lock_key(id_, *space, request_.handed_over), then(&Attach::validate));
  }

  // Returns whether the request has another name now.
  bool apply_name_policy(bool taken) {
    const Result<NetworkId> network = driver_.resolve(request_.network);
    const NameLimits limits = network ? driver_.name_limits(*network) : NameLimits();
    EndpointNames names = choose_names(id_, wanted_names_, taken, limits);
    request_.spec.aliases = std::move(names.aliases);
    return std::exchange(request_.spec.name, names.name) != names.name;
  }

  Result<std::optional<Attached>> check_request() {
    network_ = SHOAL_TRY(driver_.validate(request_));
    const manager::Network* const network = driver_.network(network_);
    if (request_.handed_over) return std::optional<Attached>();
    return admit(request_, network, owner_.members(request_.space));
  }

  void validate() {
    if (owned()) apply_name_policy(false);
    const Result<std::optional<Attached>> existing = check_request();
    if (!existing) return answer(existing.error());
    if (const std::optional<Attached>& same = *existing) return answer(*same);
    driver_.check_namespace(request_, request_.ifname, then(&Attach::find_predecessor));
  }

  // A restarted workload wants the name of its previous endpoint, and a task also wants the ID.
  const SandboxEndpoint* predecessor() const {
    if (preallocated()) return owner_.table_.find(request_.endpoint_id);
    for (const SandboxEndpoint* other : owner_.table_.named(request_.spec.name)) {
      if (other->scope == scope_ && other->record.endpoint.network_id == network_) return other;
    }
    return nullptr;
  }

  // The workload often restarts before a reconcile loop notices that its old namespace is gone.
  void find_predecessor(const Result<NamespaceRef>& space) {
    if (!space) return answer(space.error());
    const SandboxEndpoint* const other = predecessor();
    if (other == nullptr || other->leaving || other->scope != scope_) return wait();
    probed_ = other->record;
    AttachRequest probe;
    probe.network = probed_.endpoint.network_id.str();
    probe.space = probed_.space;
    probe.gate = probed_.is_gate();
    probe.handed_over = probed_.handed_over && probed_.space.is_host();
    driver_.check_namespace(probe, "", then(&Attach::evict_predecessor));
  }

  void evict_predecessor(const Result<NamespaceRef>& space) {
    const SandboxEndpoint* const other = owner_.table_.find(probed_.endpoint.id);
    const bool gone = !space && space.error().code == ErrorClass::kNotFound;
    if (gone && other != nullptr && other->record.space == probed_.space) {
      owner_.on_namespace_gone(probed_.endpoint.id, space.error().message);
    }
    wait();
  }

  bool must_wait() const {
    const SandboxEndpoint* const other = predecessor();
    if (!preallocated()) return other != nullptr && other->leaving;
    return other != nullptr || owner_.removals(scope_).contains(request_.endpoint_id);
  }

  void wait() {
    if (!must_wait()) return save_intent();
    owner_.waiting_.emplace(operation_, then(&Attach::retry));
    timer_ = owner_.ports_.make_timer();
    timer_->wake_at(std::min(request_.deadline, owner_.ports_.clock.now() + kPredecessorTimeout),
                    [weak = weak_from_this()] {
                      if (const auto self = weak.lock()) self->stop_waiting();
                    });
  }

  void retry() {
    if (!must_wait()) stop_waiting();
  }

  void stop_waiting() {
    if (operation_->ended || owner_.waiting_.erase(operation_) == 0) return;
    timer_.reset();
    // If the name is still in use, the driver's allocation reports that.
    if (!preallocated() || !must_wait()) return save_intent();
    answer(conflict("endpoint " + request_.endpoint_id.str() +
                    " is still attached to another namespace on this host"));
  }

  void save_intent() {
    Attachment record;
    record.endpoint.id = id_;
    record.endpoint.network_id = network_;
    record.endpoint.spec = request_.spec;
    if (const manager::Network* network = driver_.network(network_)) {
      record.network_name = network->spec.name;
    }
    record.space = request_.space;
    record.ifname = request_.ifname;
    record.owner = request_.owner;
    record.handed_over = request_.handed_over;
    record.wanted_names = wanted_names_;
    owner_.table_.insert(scope_, record);
    if (preallocated()) return allocate(ok_status());
    owner_.save_intent(scope_, record, then(&Attach::allocate));
  }

  void allocate(const Status& saved) {
    if (!saved) return refuse(saved.error().wrap("cannot persist the attach"));
    AllocateRequest request{id_, request_.network, request_.spec, preallocated(),
                            request_.deadline};
    request.resumed = request_.resumed;
    request.terms = request_.terms;
    driver_.allocate(std::move(request), then(&Attach::join));
  }

  void join(const Result<manager::Endpoint>& allocated) {
    if (!allocated) {
      const ErrorClass code = allocated.error().code;
      // If an address or a port is in use instead of the name, the second attempt reports that.
      if (code == ErrorClass::kAlreadyExists && owned() && apply_name_policy(true)) {
        owner_.table_.rename(endpoint(), request_.spec.name);
        return allocate(ok_status());
      }
      const bool uncertain = code == ErrorClass::kUnavailable ||
                             code == ErrorClass::kDeadlineExceeded || code == ErrorClass::kInternal;
      return uncertain && !preallocated() ? undo(allocated.error()) : refuse(allocated.error());
    }
    // The driver may have chosen another name, so the endpoint is indexed again.
    Attachment record = endpoint().record;
    const bool leaving = endpoint().leaving;
    record.endpoint = *allocated;
    record.generation = driver_.generation();
    if (const auto held = owner_.leases_.entries().find(id_);
        held != owner_.leases_.entries().end()) {
      record.generation = held->second.lease.generation;
    }
    // The managers and plugins lease an address of each family regardless.
    manager::drop_disabled_ipv6(request_.spec.driver_options, record.endpoint.addresses);
    record.network_name = driver_.network(allocated->network_id)->spec.name;
    owner_.table_.erase(id_);
    SandboxEndpoint& added = owner_.table_.insert(scope_, record);
    added.leaving = leaving;
    added.allocated_at = owner_.ports_.clock.now();
    if (network_ != allocated->network_id) {
      request_.network = allocated->network_id.str();
      const Result<std::optional<Attached>> existing = check_request();
      if (!existing) return undo(existing.error());
      if (existing->has_value()) {
        return undo(already_exists("this namespace is already attached to network " +
                                   record.network_name + ": detach it first"));
      }
    }
    driver_.join(record, then(&Attach::plumb));
  }

  void plumb(const Status& joined) {
    if (!joined) return undo(joined.error());
    owner_.table_.set_plumbed(endpoint(), true);
    const Status served = owner_.sync(scope_, request_.space);
    if (!served) return undo(served.error().wrap("cannot set up DNS in the namespace"));
    driver_.plumb(endpoint().record, then(&Attach::await_policy));
  }

  void await_policy(const Result<PlumbedInterface>& plumbed) {
    if (!plumbed) return undo(plumbed.error());
    Attachment& record = endpoint().record;
    record.ifname = plumbed->ifname;
    record.mtu = plumbed->mtu;
    record.endpoint.ports = plumbed->ports;
    if (!plumbed->mac.is_zero()) record.endpoint.mac = plumbed->mac;
    NetworkDriver* const local = owner_.slot(Scope::kLocal).driver;
    if (scope_ == Scope::kLocal || local == nullptr) return save_attachment(ok_status());
    local->when_enforced(record.space, then(&Attach::save_attachment));
  }

  void save_attachment(const Status& enforced) {
    if (!enforced) return undo(enforced.error());
    Attachment& record = endpoint().record;
    record.phase = Attachment::Phase::kAttached;
    owner_.table_.touch(endpoint());
    operation_->may_have_happened = true;
    store_.save_endpoint(record, then(&Attach::announce));
  }

  void announce(const Status& saved) {
    if (!saved) return undo(saved.error().wrap("cannot persist the attachment"));
    driver_.announce(endpoint().record, then(&Attach::await_names));
  }

  void await_names() { owner_.resolvers_.when_redirected(then(&Attach::succeed)); }

  void succeed() {
    const Attachment& record = endpoint().record;
    log::info("sandbox", "attached endpoint={} name={} network={} ifname={}", id_.str(),
              record.endpoint.spec.name, record.network_name, record.ifname);
    answer(Attached{record.endpoint, record.ifname, record.mtu, record.generation});
  }

  // Ends an attach that has allocated nothing.
  void refuse(const Error& error) {
    owner_.table_.erase(id_);
    owner_.wake_waiting();
    if (preallocated()) return answer(error);
    store_.forget_endpoint(id_, step(operation_, [self = shared_from_this(), error](const Status&) {
                             self->answer(error);
                           }));
  }

  void undo(const Error& error) {
    log::warn("sandbox", "undoing a failed attach endpoint={} network={} error={}", id_.str(),
              endpoint().record.network_name, error.message);
    owner_.take_down(operation_, id_, true,
                     [self = shared_from_this(), error] { self->answer(error); });
  }

  void answer(Result<Attached> result) {
    if (!result) ++owner_.slot(scope_).counters.attach_failures;
    owner_.end(operation_);
    done_(std::move(result));
  }

  Sandboxes& owner_;
  const Scope scope_;
  NetworkDriver& driver_;
  EndpointStore& store_;
  AttachRequest request_;
  const std::function<void(Result<Attached>)> done_;
  const OperationPtr operation_;
  NetworkId network_;  // empty while the driver does not know the network
  EndpointId id_;
  EndpointNames wanted_names_;  // set if the request has an owner
  Attachment probed_;           // the predecessor whose namespace is being checked
  std::unique_ptr<Timer> timer_;
};

void Sandboxes::attach(Scope scope, AttachRequest request,
                       std::function<void(Result<Attached>)> done) {
  if (slot(scope).driver == nullptr) return done(daemon_stopping());
  if (request.claim) return leases_.attach(scope, std::move(request), std::move(done));
  if (table_.all(scope).size() >= kMaxAttachments) {
    return done(resource_exhausted("this host has reached its limit of " +
                                   std::to_string(kMaxAttachments) +
                                   " endpoints: detach one first"));
  }
  ++slot(scope).counters.attaches;
  auto observed = [this, done = std::move(done)](Result<Attached> result) {
    if (result && observer_.attached) observer_.attached(result->endpoint);
    done(std::move(result));
  };
  std::make_shared<Attach>(*this, scope, std::move(request), std::move(observed))->start();
}

}  // namespace shoal::worker

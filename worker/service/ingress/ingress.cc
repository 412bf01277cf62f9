#include "worker/service/ingress/ingress.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "model/ingress.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "ingress";
// An election and a session with its winner.
constexpr Duration kAttachPatience = std::chrono::seconds(10);

bool same(const IngressState& a, const IngressState& b) {
  return a.network == b.network && a.subnets == b.subnets && a.own_gate == b.own_gate &&
         a.neighbours == b.neighbours && a.services == b.services && a.gates == b.gates &&
         a.tasks == b.tasks && a.complete == b.complete;
}

}  // namespace

Ingress::Ingress(NodeId self, IngressPorts& ports, Clock& clock, std::unique_ptr<Timer> timer,
                 std::function<void(uint64_t round)> on_followed)
    : self_(self),
      ports_(ports),
      clock_(clock),
      begun_(clock.now()),
      timer_(std::move(timer)),
      on_followed_(std::move(on_followed)),
      services_(std::move(self)) {}

Ingress::~Ingress() { timer_->cancel(); }

NetworkPtr Ingress::network() const { return ports_.catalogue().ingress_network(); }

void Ingress::follow(const ServiceDelta& delta) {
  departed_.follow(delta.backends);
  services_.follow(ports_.catalogue(), delta);
}

void Ingress::review() {
  if (!std::exchange(has_read_catalogue_, true)) {
    ServiceDelta all;
    for (const auto& [id, view] : ports_.catalogue().services()) all.services.insert(id);
    follow(all);
  }
  const uint64_t round = ports_.catalogue().services_round();
  if (round == 0 && clock_.now() < begun_ + kPatience) {
    return timer_->wake_at(begun_ + kPatience, lifetime_.guard([this] { review(); }));
  }
  const NetworkPtr wanted = services_.any_published() ? network() : nullptr;
  keep_gate(wanted.get());
  bool changed = update_state(wanted);
  if (note_lost()) changed = true;
  state_->confirmed = round != 0 || wanted == nullptr;
  if (wanted != nullptr && round != 0 && round_ == 0) changed = true;
  const IngressState& state = *state_;
  const bool well = !changed && (tries_ == 0 || changing_gate_);
  if (well && round == round_) return;
  // Nothing of it is this plane's; but what came before may not be in place yet.
  if (well && passing_ == 0) {
    round_ = round;
    if (round != 0 && (wanted == nullptr || state.own_gate)) on_followed_(round);
    return;
  }
  round_ = round;
  ++passing_;
  ports_.set_state(
      state, lifetime_.guard([this, round](const IngressPass& pass) { passed(round, pass); }));
}

bool Ingress::update_state(const NetworkPtr& wanted) {
  if (!wanted) {
    endpoints_.reset();
    services_.set_network({});
  }
  IngressState state = wanted ? state_of(*wanted) : IngressState();
  const bool changed = !state_ || !same(*state_, state);
  state_ = std::move(state);
  return changed;
}

bool Ingress::note_lost() {
  const auto exists = [&state = *state_](const NetworkId& network, const Ip& ip) {
    if (network != state.network) return false;
    const auto found = state.neighbours.lower_bound(ip, &Neighbours::value_type::first);
    return !state.complete || (found != state.neighbours.end() && found->first == ip);
  };
  const std::set<Ip> lost = departed_.take_lost(ports_.missing(), exists)[state_->network];
  lost_.insert(lost.begin(), lost.end());
  state_->lost = lost_;
  return !lost.empty();
}

void Ingress::passed(uint64_t round, const IngressPass& pass) {
  if (--passing_ == 0) lost_.clear();
  problems_.clear();
  for (const std::string& failure : pass.failures()) problems_.push_back(failure);
  const bool open = state_->network.empty() || state_->own_gate;
  if (pass.errors.empty() && open) {
    tries_ = 0;
    retry_backoff_.reset();
  } else if (++tries_ < kMostTries) {
    return retry();
  } else {
    retry();
  }
  if (round != 0) on_followed_(round);
}

void Ingress::retry() {
  // The managers wait for the first attempts, so only later ones back off.
  const Instant now = clock_.now();
  const Duration delay = tries_ < kMostTries ? kRetry : retry_backoff_.next();
  const Instant when = next_attach_ > now ? std::min(next_attach_, now + delay) : now + delay;
  timer_->wake_at(when, lifetime_.guard([this] { review(); }));
}

// Attached while a service publishes, to the network that is the ingress' now.
void Ingress::keep_gate(const manager::Network* wanted) {
  if (changing_gate_) return;
  const Attachment* const gate = ports_.attachment(manager::ingress_endpoint_name(self_));
  if (gate == nullptr) {
    if (wanted == nullptr) return gate_problem_.clear();
    if (clock_.now() >= next_attach_) return attach_gate(wanted->id);
    return timer_->wake_at(next_attach_, lifetime_.guard([this] { review(); }));
  }
  // One of an older version was in a namespace of its own.
  if (wanted != nullptr && gate->endpoint.network_id == wanted->id && gate->is_gate()) {
    gate_problem_.clear();
    return;
  }
  changing_gate_ = true;
  ports_.detach(EndpointId(gate->endpoint.id), lifetime_.guard([this](const Status& detached) {
    changing_gate_ = false;
    if (!detached.ok()) {
      log::warn(kLog, "cannot detach the ingress endpoint error={}", detached.error().message);
      return retry();
    }
    review();
  }));
}

void Ingress::attach_gate(const NetworkId& network) {
  changing_gate_ = true;
  const auto failed = [this](const Error& error) {
    changing_gate_ = false;
    gate_problem_ = error.wrap("the routing mesh is unavailable on this node").message;
    log::warn(kLog, "cannot attach the ingress endpoint error={}", error.message);
    next_attach_ = clock_.now() + attach_backoff_.next();
    retry();
  };
  AttachRequest request;
  request.network = network.str();
  request.gate = true;
  request.spec.name = manager::ingress_endpoint_name(self_);
  request.ifname = vxlan::kIngressLink;
  request.deadline = clock_.now() + kAttachPatience;
  ports_.attach(std::move(request),
                lifetime_.guard([this, failed](const Result<Attached>& attached) {
                  if (!attached.ok()) return failed(attached.error());
                  attach_backoff_.reset();
                  changing_gate_ = false;
                  review();
                }));
}

IngressState Ingress::state_of(const manager::Network& network) {
  const bool is_new = !endpoints_ || endpoints_->network() != network.id;
  if (is_new) endpoints_.emplace(network.id);
  services_.set_network(network.id);
  const IngressPorts::Revision seen = std::exchange(revision_, ports_.revision(network.id));
  if (is_new || seen.attachments != revision_.attachments) {
    endpoints_->set_local(ports_.attachments(network.id), manager::ingress_endpoint_name(self_),
                          ports_.catalogue());
  }
  if (is_new || seen.peers != revision_.peers) {
    for (const auto& [node, ipv4_only] : endpoints_->set_remote(ports_.peers())) {
      services_.set_ipv4_only(node, ipv4_only);
    }
  }
  if (is_new || seen.reach != revision_.reach) services_.set_reach(ports_.reach());
  services_.set_missing(ports_.missing());

  IngressState out{.network = network.id,
                   .neighbours = endpoints_->neighbours(),
                   .services = services_.update(ports_.catalogue()),
                   .gates = endpoints_->gates(),
                   .tasks = endpoints_->tasks(),
                   .complete = ports_.knows_peers()};
  for (const manager::Subnet& subnet : network.subnets) out.subnets.push_back(subnet.prefix);
  if (const std::optional<Mac> mac = endpoints_->own_mac()) {
    const bool tunnel = manager::is_encrypted(network.spec) && !manager::is_by_esp(network.spec);
    out.own_gate = OwnGate{*mac, tunnel};
  }
  return out;
}

std::vector<std::string> Ingress::problems() const {
  std::vector<std::string> out = problems_;
  if (!gate_problem_.empty()) out.push_back(gate_problem_);
  return out;
}

}  // namespace shoal::worker

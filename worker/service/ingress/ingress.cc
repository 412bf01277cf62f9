#include "worker/service/ingress/ingress.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "model/ingress.h"
#include "worker/service/backends.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "ingress";
// An election and a session with its winner.
constexpr Duration kAttachPatience = std::chrono::seconds(10);

// The first of that family.
std::optional<Ip> address_of(const std::vector<Prefix>& addresses, Family family) {
  for (const Prefix& address : addresses) {
    if (address.ip.family() == family) return address.ip;
  }
  return std::nullopt;
}

// Its number among gates is made of its address: IPv4's, where it has one.
vxlan::IngressGate gate_of(const std::vector<Ip>& ips, const Mac& mac) {
  const auto v4 = std::find_if(ips.begin(), ips.end(), [](const Ip& ip) { return ip.is_v4(); });
  return {v4 == ips.end() ? ips.front() : *v4, mac};
}

std::vector<Ip> addresses_on(const NodeId& node, const ServiceView& service,
                             const NetworkId& network) {
  std::vector<Ip> out;
  for (const ServiceView::Backend& task : service.backends) {
    const auto addresses = task.addresses.find(network);
    if (task.node != node || addresses == task.addresses.end()) continue;
    out.insert(out.end(), addresses->second.begin(), addresses->second.end());
  }
  return out;
}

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
      on_followed_(std::move(on_followed)) {}

Ingress::~Ingress() { timer_->cancel(); }

NetworkPtr Ingress::network() const {
  for (const auto& [id, network] : ports_.catalogue().networks()) {
    if (network->spec.ingress) return network;
  }
  return nullptr;
}

bool Ingress::is_published() const {
  const auto& services = ports_.catalogue().services();
  return std::any_of(services.begin(), services.end(),
                     [](const auto& item) { return !item.second->ports.empty(); });
}

void Ingress::review() {
  // This includes the cached services, so a task that was replaced while no daemon ran departs too.
  departed_.follow(ports_.catalogue().services());
  const uint64_t round = ports_.catalogue().services_round();
  if (round == 0 && clock_.now() < begun_ + kPatience) {
    return timer_->wake_at(begun_ + kPatience, lifetime_.guard([this] { review(); }));
  }
  const NetworkPtr wanted = is_published() ? network() : nullptr;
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
  const auto revision = wanted ? ports_.revision(wanted->id) : IngressPorts::Revision();
  if (state_ && wanted && wanted == state_network_ && revision == state_revision_) {
    follow_services(wanted->id, ipv4_only_);
    const bool changed = state_->services != published_ || state_->complete != ports_.knows_peers();
    state_->services = published_;
    state_->complete = ports_.knows_peers();
    return changed;
  }
  state_network_ = wanted;
  state_revision_ = revision;
  IngressState state = wanted ? state_of(*wanted) : IngressState();
  const bool changed = !state_ || !same(*state_, state);
  state_ = std::move(state);
  return changed;
}

bool Ingress::note_lost() {
  const auto exists = [&state = *state_](const NetworkId& network, const Ip& ip) {
    if (network != state.network) return false;
    return !state.complete ||
           std::ranges::binary_search(state.neighbours, ip, {}, &Neighbours::value_type::first);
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
  IngressState out;
  out.network = network.id;
  for (const manager::Subnet& subnet : network.subnets) out.subnets.push_back(subnet.prefix);
  const std::string own = manager::ingress_endpoint_name(self_);
  const bool has_tunnel = manager::is_encrypted(network.spec) && !manager::is_by_esp(network.spec);
  for (const Attachment* each : ports_.attachments(network.id)) {
    const manager::Endpoint& endpoint = each->endpoint;
    if (endpoint.addresses.empty()) continue;
    if (endpoint.spec.name == own) {
      out.own_gate = OwnGate{endpoint.mac, has_tunnel};
      std::vector<Ip> ips;
      for (const Prefix& address : endpoint.addresses) ips.push_back(address.ip);
      out.gates.push_back(gate_of(ips, endpoint.mac));
      continue;
    }
    for (const Prefix& address : endpoint.addresses) {
      out.neighbours.emplace_back(address.ip, endpoint.mac);
    }
    out.tasks.push_back({endpoint.id,
                         each->space,
                         {each->ifname, address_of(endpoint.addresses, Family::kV4),
                          address_of(endpoint.addresses, Family::kV6)}});
  }
  std::set<NodeId> ipv4_only;
  for (const EndpointRecord* record : ports_.peers(network.id)) {
    const EndpointRecord& peer = *record;
    if (peer.name.starts_with(manager::kIngressEndpointPrefix) && !peer.ips.empty()) {
      out.gates.push_back(gate_of(peer.ips, peer.mac));
      const std::string node = peer.name.substr(manager::kIngressEndpointPrefix.size());
      if (is_id(node) && std::ranges::none_of(peer.ips, &Ip::is_v6)) ipv4_only.emplace(node);
    } else {
      for (const Ip& address : peer.ips) out.neighbours.emplace_back(address, peer.mac);
    }
  }
  follow_services(network.id, std::move(ipv4_only));
  out.services = published_;
  // Two may say that they have one, for a moment: the first here is as good as the other.
  std::sort(out.neighbours.begin(), out.neighbours.end());
  const auto same_ip = [](const auto& a, const auto& b) { return a.first == b.first; };
  out.neighbours.erase(std::unique(out.neighbours.begin(), out.neighbours.end(), same_ip),
                       out.neighbours.end());
  std::sort(out.gates.begin(), out.gates.end());
  out.complete = ports_.knows_peers();
  return out;
}

void Ingress::follow_services(const NetworkId& network, std::set<NodeId> ipv4_only) {
  if (published_on_ != network || missing_ != ports_.missing() || ipv4_only_ != ipv4_only) {
    for (auto& [id, told] : told_) told = nullptr;
  }
  if (const ReachChange change(reach_, ports_.reach()); !change.empty()) {
    reach_ = ports_.reach();
    for (auto& [id, told] : told_) {
      if (told && !told->ports.empty() && change.affects(*told)) told = nullptr;
    }
  }
  published_on_ = network;
  missing_ = ports_.missing();
  ipv4_only_ = std::move(ipv4_only);
  // Side by side: to look up each of a thousand would cost more than all else.
  auto known = told_.begin();
  const auto forget = [&] {
    published_.erase(known->first.view());
    known = told_.erase(known);
  };
  for (const auto& [id, told] : ports_.catalogue().services()) {
    while (known != told_.end() && known->first < id) forget();
    if (known == told_.end() || id < known->first) known = told_.emplace_hint(known, id, nullptr);
    if (known->second != told) publish(*told, network);
    known->second = told;
    ++known;
  }
  while (known != told_.end()) forget();
}

void Ingress::publish(const ServiceView& told, const NetworkId& network) {
  if (told.ports.empty()) return published_.erase(told.id.view());
  const PublishedServices::Ptr before = published_.find(told.id.view());
  const auto in_use = before ? std::span<const Ip>(before->backends) : std::span<const Ip>();
  BackendAddresses tasks = select_backends(told, network, missing_, reach_, in_use);
  PublishedService made;
  made.id = told.id.str();
  made.name = told.name;
  made.backends = std::move(tasks.weighted);
  for (const NodeId& node : ipv4_only_) {
    for (const Ip& ip : addresses_on(node, told, network)) {
      if (ip.is_v6()) std::erase(made.backends, ip);
    }
  }
  made.missing = std::move(tasks.missing);
  made.client_affinity = told.client_affinity;
  made.allowed = told.policy.published;
  made.audit = told.policy.audit;
  bool prefers_local = false;
  for (const manager::ServicePort& port : told.ports) {
    made.ports.push_back({static_cast<uint8_t>(port.protocol), port.published, port.target,
                          port.prefer_local, port.address});
    prefers_local = prefers_local || port.prefer_local;
  }
  if (prefers_local) made.local = addresses_on(self_, told, network);
  published_.put(std::move(made));
}

std::vector<std::string> Ingress::problems() const {
  std::vector<std::string> out = problems_;
  if (!gate_problem_.empty()) out.push_back(gate_problem_);
  return out;
}

}  // namespace shoal::worker

#include "worker/service/ingress/port_leads.h"

#include <netinet/in.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/runtime/log.h"
#include "model/bound_port.h"
#include "vxlan/filter/filter.h"

namespace shoal::worker {
namespace {

using vxlan::ElementChange;
using vxlan::MapElement;

constexpr const char* kComponent = "ingress";
constexpr vxlan::TableId kTables[] = {{vxlan::TableFamily::kInet, vxlan::kIngressTable}};

// Only this many conflicts are reported one by one, because naming a port's owner scans /proc.
constexpr size_t kMaxNamedConflicts = 16;

std::string holder_text(const std::string& service) { return "service \"" + service + "\""; }

}  // namespace

EndpointId PortLeads::Key::holding(Family family) const {
  // An ID is too short for an IPv6 address, so it has a digest.
  const std::string where = address ? address->str() : "";
  const size_t digest = std::hash<std::string>()(where) % 1'000'000'000'000;
  return EndpointId((family == Family::kV4 ? "4." : "6.") + std::to_string(protocol) + "." +
                    std::to_string(number) + "." + std::to_string(digest));
}

void PortLeads::want(PublishedServices services) {
  const auto [before, after] = PublishedServices::between(services_, services);
  // A port may go from one service to another.
  for (const auto& service : before) {
    for (const IngressPort& port : service->ports) {
      const auto found =
          ports_.find({port.protocol, port.published, manager::single_address(port.address)});
      if (found != ports_.end()) gone_.insert(ports_.extract(found));
    }
  }
  for (const auto& service : after) want_ports(service);
  services_ = std::move(services);
}

void PortLeads::want_ports(const PublishedServices::Ptr& shared) {
  const PublishedService& service = *shared;
  const List all(shared, &service.backends);
  const List local(shared, &service.local);
  // The earlier lists of backends, and whether a UDP port had each.
  std::map<List, bool> earlier;
  for (const IngressPort& each : service.ports) {
    const Key key{each.protocol, each.published, manager::single_address(each.address)};
    auto known = gone_.extract(key);
    Port& port = known.empty() ? ports_[key] : ports_.insert(std::move(known)).position->second;
    if (port.held && port.address != each.address) {
      release(key);
      port.held = false;
    }
    port.address = each.address;
    if (!port.backends->empty()) earlier[port.backends] |= key.protocol == IPPROTO_UDP;
    if (port.held && port.owner != service.name) {
      for (const Family family : {Family::kV4, Family::kV6}) {
        reservations_.rename(key.holding(family), holder_text(service.name));
      }
    }
    port.owner = service.name;
    port.target = each.target;
    port.backends = each.prefer_local && !local->empty() ? local : all;
    port.siblings = service.ports.size();
    port.by_client = service.client_affinity;
    touched_.insert(key);
  }
  for (const auto& [backends, of_udp] : earlier) {
    for (const Ip* const ip : backends->unshared(service.backends)) {
      if (service.backends.contains_sorted(*ip)) continue;
      if (of_udp) left_.insert(*ip);
      if (service.missing.contains_sorted(*ip)) missed_.insert(*ip);
    }
  }
  std::erase_if(lost_, [&](const Ip& ip) { return service.backends.contains_sorted(ip); });
}

void PortLeads::hold(const Key& key, Port& port) {
  const auto take = [&](const std::vector<Ip>& ips, Reservations::Detail detail) {
    const PortRange range{key.number, key.number};
    const PortRequest request{static_cast<PortProtocol>(key.protocol), ips, range, range};
    const EndpointId id = key.holding(ips.back().family());
    auto taken = reservations_.take(id, holder_text(port.owner), {&request, 1}, detail);
    if (taken.ok() && reservations_.lacks_sockets(id)) unreserved_.insert(key);
    if (taken.ok() && key.protocol == IPPROTO_TCP && ips.back().is_v6() && !port.address) {
      unrelayed_.insert(key);
    }
    return taken;
  };
  const auto take_family = [&](const Ip& any) -> std::optional<Error> {
    const Ip ip = port.address.value_or(any);
    if (ip.family() != any.family()) return std::nullopt;
    const bool named = taken_.size() < kMaxNamedConflicts ||
                       key <= *std::next(taken_.begin(), kMaxNamedConflicts - 1);
    const auto taken =
        take({ip}, named ? Reservations::Detail::kOwner : Reservations::Detail::kNone);
    // What this kernel lacks nobody else can have either.
    if (taken.ok() || taken.error().code == ErrorClass::kUnimplemented) return std::nullopt;
    // The address is another host's now. It is led all the same, as it may move here.
    if (port.address && taken.error().code == ErrorClass::kInvalidArgument) return std::nullopt;
    return taken.error().wrap("service " + port.owner + " is not published on this host");
  };
  const auto held = [&] { return std::pair(port.held && !port.taken4, port.held && !port.taken6); };
  const auto before = held();
  if (!port.held && !port.address && take({Ip(), Ip::v6({})}, Reservations::Detail::kNone).ok()) {
    port.taken4.reset();
    port.taken6.reset();
  } else {
    if (!port.held || port.taken4) port.taken4 = take_family(Ip());
    if (!port.held || port.taken6) port.taken6 = take_family(Ip::v6({}));
  }
  port.held = true;
  if (key.protocol == IPPROTO_UDP && held() != before) begun_.insert(key);
  if (port.taken4 || port.taken6) {
    taken_.insert(key);
  } else {
    taken_.erase(key);
  }
}

Status PortLeads::hold_all(const vxlan::NamespaceFd& host, bool look) {
  std::vector<Key> to_hold;
  for (const Key& key : touched_) {
    const auto found = ports_.find(key);
    if (found == ports_.end()) continue;
    if (!found->second.held || (look && taken_.contains(key))) to_hold.push_back(key);
  }
  const auto can_reserve_more = [&] {
    // A port needs two sockets if its families cannot share one.
    return look && !unreserved_.empty() && DescriptorLease::acquire(DescriptorUse::kBulkPort, 2);
  };
  if (to_hold.empty() && !can_reserve_more()) return ok_status();
  // Sockets belong to the namespace they are made in.
  return vxlan::run_in_namespace(host, [&]() -> Status {
    for (const Key& key : to_hold) hold(key, ports_.at(key));
    for (size_t left = unreserved_.size(); left > 0 && can_reserve_more(); --left) {
      const Key key = *unreserved_.begin();
      Port& port = ports_.at(key);
      release(key);
      port.held = false;
      hold(key, port);
      touched_.insert(key);
    }
    return ok_status();
  });
}

void PortLeads::note_udp_backends_gone() {
  std::set<const SharedList<Ip>*> seen;
  for (const auto& [key, port] : gone_) {
    if (key.protocol != IPPROTO_UDP || !seen.insert(port.backends.get()).second) continue;
    left_.insert(port.backends->begin(), port.backends->end());
  }
}

// The kernel leads nothing from [::1]; by way of 127.0.0.1 it is led.
void PortLeads::relay(const Key& key) {
  const EndpointId id = key.holding(Family::kV6);
  std::vector<LoopbackRelay::Listener> listeners;
  for (auto& [socket, port] : reservations_.loopback_sockets(id)) {
    listeners.push_back({std::move(socket), {std::vector{Ip::v4({127, 0, 0, 1})}}, port});
  }
  if (listeners.empty()) return;
  if (relay_ == nullptr) {
    auto started = LoopbackRelay::start();
    if (!started.ok()) {
      return log::warn(kComponent, "cannot relay published port from [::1] port={} error={}",
                       key.number, started.error().message);
    }
    relay_ = std::move(*started);
  }
  relay_->serve(id, std::move(listeners));
}

void PortLeads::release(const Key& key) {
  taken_.erase(key);
  unreserved_.erase(key);
  unrelayed_.erase(key);
  for (const Family family : {Family::kV4, Family::kV6}) {
    const EndpointId id = key.holding(family);
    if (relay_ != nullptr && !reservations_.loopback_sockets(id).empty()) relay_->drop(id);
    reservations_.release(id);
  }
}

std::vector<MapElement> PortLeads::Port::backend_elements() const {
  std::vector<MapElement> out = backends4.elements();
  std::ranges::move(backends6.elements(), std::back_inserter(out));
  return out;
}

std::vector<MapElement> PortLeads::all_elements() const {
  std::vector<MapElement> out;
  for (const auto& [element, references] : shared_.all()) out.push_back(element);
  for (const auto& [key, port] : ports_) {
    std::ranges::move(port.backend_elements(), std::back_inserter(out));
  }
  return out;
}

std::vector<ElementChange> PortLeads::take_changes(bool lead) {
  std::vector<ElementChange> out;
  for (const auto& [key, port] : std::exchange(gone_, {})) {
    add_element_changes(port.backend_elements(), {}, out);
    for (const MapElement& each : port.elements) shared_.count(each, -1);
  }
  // The ports of a service share their lists, so each pair is compared once.
  std::map<std::pair<List, List>, ListChanges<Ip>> compared;
  for (const Key& key : std::exchange(touched_, {})) {
    const auto found = ports_.find(key);
    if (found == ports_.end()) continue;
    Port& port = found->second;
    const auto [changes, is_new] = compared.try_emplace({port.applied, port.backends});
    if (is_new) changes->second = list_changes(*port.applied, *port.backends);
    port.applied = port.backends;
    for (const Family family : {Family::kV4, Family::kV6}) {
      const bool v4 = family == Family::kV4;
      const bool open = lead && !(v4 ? port.taken4 : port.taken6) &&
                        (!key.address || key.address->family() == family);
      (v4 ? port.backends4 : port.backends6)
          .update({family, key.protocol, key.number, port.target, port.siblings, port.by_client,
                   open, key.address},
                  *port.backends, changes->second, out);
    }
    std::vector<MapElement> elements;
    if (port.address) elements = vxlan::bound_elements(key.protocol, key.number, *port.address);
    // What another program has here is that one's.
    if (!port.taken4 && !port.taken6) {
      elements.push_back(vxlan::held_element(key.protocol, key.number));
    } else if (key.address) {
      elements.clear();
    }
    for (const MapElement& each : elements) shared_.count(each, 1);
    for (const MapElement& each : std::exchange(port.elements, elements)) shared_.count(each, -1);
  }
  auto [removed, added] = shared_.take_changes();
  for (MapElement& each : removed) out.push_back({false, std::move(each)});
  for (MapElement& each : added) out.push_back({true, std::move(each)});
  return out;
}

Result<size_t> PortLeads::apply(const vxlan::NamespaceFd& host, bool lead, bool look) {
  if (lead != leads_ || !known_) {
    for (const auto& [key, port] : ports_) touched_.insert(key);
  }
  if (look) touched_.insert(taken_.begin(), taken_.end());
  leads_ = lead;
  for (const auto& [key, port] : gone_) release(key);
  SHOAL_TRY(hold_all(host, look));
  note_udp_backends_gone();
  const std::vector<ElementChange> changes = take_changes(lead);
  if (listing_.empty()) SHOAL_TRY(adopt_flows(host));
  if (known_ && changes.empty() && look && !SHOAL_TRY(is_as_believed(host))) {
    log::info(kComponent, "restoring nftables table changed by another process table={}",
              vxlan::kIngressTable);
    known_ = false;
    for (const auto& [key, port] : ports_) {
      if (key.protocol == IPPROTO_UDP) begun_.insert(key);
    }
  }
  const bool in_place = known_ && changes.empty();
  // A full pass takes over a port whose holder has exited. That is not counted as a repair.
  const bool took_over = look && known_;
  if (!in_place) SHOAL_TRY(change(host, changes));
  if (!in_place || !lost_.empty()) forget_flows(host);
  // A socket that listened earlier would accept the connections that the table is to forward.
  if (!unrelayed_.empty()) {
    // The relay's thread connects from the namespace in which it was started.
    SHOAL_TRY(vxlan::run_in_namespace(host, [&]() -> Status {
      for (const Key& key : std::exchange(unrelayed_, {})) relay(key);
      return ok_status();
    }));
  }
  return in_place || took_over ? 0U : 1U;
}

// What an earlier process led goes on, as long as its task is one of the port's.
Status PortLeads::adopt_flows(const vxlan::NamespaceFd& host) {
  for (const std::string_view map : vxlan::kLotMaps) {
    const auto lots = SHOAL_TRY(socket(host))->list(vxlan::kIngressTable, map);
    if (!lots.ok() && lots.error().code == ErrorClass::kNotFound) continue;
    if (!lots.ok()) return lots.error();
    for (const vxlan::MapElement& element : *lots) {
      const auto lot = vxlan::parse_lot(element);
      if (!lot || lot->protocol != IPPROTO_UDP) continue;
      begun_.erase({lot->protocol, lot->port, lot->address});
      left_.insert(lot->backend);
    }
  }
  std::set<const SharedList<Ip>*> seen;
  for (const auto& [key, port] : ports_) {
    if (key.protocol != IPPROTO_UDP || !seen.insert(port.backends.get()).second) continue;
    for (const Ip& ip : *port.backends) left_.erase(ip);
  }
  return ok_status();
}

Status PortLeads::change(const vxlan::NamespaceFd& host,
                         const std::vector<ElementChange>& changes) {
  if (!known_) return replace(host);
  const Status changed = SHOAL_TRY(socket(host))->change(vxlan::kIngressTable, changes);
  if (changed.ok()) {
    generation_.count_own_change();
    return changed;
  }
  log::info(kComponent, "incremental update failed, rewriting nftables table table={} error={}",
            vxlan::kIngressTable, changed.error().message);
  return replace(host);
}

Status PortLeads::replace(const vxlan::NamespaceFd& host) {
  known_ = false;
  listing_ =
      SHOAL_TRY(vxlan::run_rules(host, vxlan::render_ingress_table(all_elements()), kTables));
  flows_.reset(*SHOAL_TRY(socket(host)));
  known_ = true;
  return ok_status();
}

Result<bool> PortLeads::is_as_believed(const vxlan::NamespaceFd& host) {
  if (!rules_) {
    SHOAL_TRY(vxlan::run_in_namespace(host, [&]() -> Status {
      rules_.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here()));
      return ok_status();
    }));
  }
  // To list ten thousand elements takes long, to ask whether any rule changed does not.
  if (!generation_.moved(*rules_)) return true;
  if (SHOAL_TRY(vxlan::list_rules(host, kTables)) != listing_) return false;
  std::vector<vxlan::MapElement> wanted = all_elements();
  std::vector<vxlan::MapElement> there;
  for (const std::string_view map : vxlan::kIngressMaps) {
    auto elements = SHOAL_TRY(SHOAL_TRY(socket(host))->list(vxlan::kIngressTable, map));
    std::move(elements.begin(), elements.end(), std::back_inserter(there));
  }
  std::sort(wanted.begin(), wanted.end());
  std::sort(there.begin(), there.end());
  return wanted == there;
}

Result<vxlan::NetfilterSocket*> PortLeads::socket(const vxlan::NamespaceFd& host) {
  if (!socket_) socket_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host)));
  return &*socket_;
}

void PortLeads::forget_flows(const vxlan::NamespaceFd& host) {
  const std::set<Key> begun = std::exchange(begun_, {});
  const vxlan::StaleFlows::Query query{.udp = std::exchange(left_, {}),
                                       .unsettled = std::exchange(missed_, {}),
                                       .any = std::exchange(lost_, {}),
                                       .without_dnat = !begun.empty()};
  const auto opened = socket(host);
  if (!opened.ok()) {
    return log::warn(kComponent, "cannot delete stale conntrack entries error={}",
                     opened.error().message);
  }
  const auto has_backend = [this](const Key& key, const Ip& ip) {
    const auto port = ports_.find(key);
    return port != ports_.end() && port->second.backends->contains_sorted(ip);
  };
  const auto is_stale = [&](const vxlan::LedFlow& flow) {
    const bool orphaned = flow.protocol == IPPROTO_UDP && query.udp.contains(flow.answered);
    // Who waits for an answer of a lost task asks again, and is led to another. So is whoever uses
    // the same port next, for the two minutes that the kernel would remember the first question.
    const bool waits = !flow.settled && query.unsettled.contains(flow.answered);
    // Only its first packet could be led.
    Key key{flow.protocol, flow.port, flow.asked};
    if (!begun.contains(key)) key.address.reset();
    const bool early = begun.contains(key);
    const bool stale = orphaned || waits || query.any.contains(flow.answered);
    // The port's previous owner, such as Swarm's routing mesh, may have translated the flow.
    const bool foreign = early && !has_backend(key, flow.answered);
    return flow.led ? stale || foreign : early;
  };
  flows_.remove(**opened, query, is_stale, [this] { generation_.count_own_change(); });
}

Result<size_t> PortLeads::remove(const vxlan::NamespaceFd& host, bool look) {
  want({});
  for (const auto& [key, port] : gone_) release(key);
  note_udp_backends_gone();
  gone_.clear();
  shared_ = {};
  touched_.clear();
  relay_.reset();
  const bool there = known_ || (look && !SHOAL_TRY(vxlan::list_rules(host, kTables)).empty());
  const bool earlier = listing_.empty();
  known_ = false;
  listing_.clear();
  if (!there) return 0U;
  if (earlier) SHOAL_TRY(adopt_flows(host));
  SHOAL_TRY(vxlan::run_rules(host, vxlan::render_ingress_removal(), {}));
  forget_flows(host);
  return 1U;
}

bool PortLeads::has_freed_port(const vxlan::NamespaceFd& host) {
  const auto is_free = [this](const Key& key, const Ip& ip) {
    const PortRange range{key.number, key.number};
    const PortRequest request{static_cast<PortProtocol>(key.protocol), {ip}, range, range};
    const EndpointId id("probe");
    const bool free = reservations_.take(id, "", {&request, 1}, Reservations::Detail::kNone).ok();
    reservations_.release(id);
    return free;
  };
  bool freed = false;
  const auto probe = [&]() -> Status {
    auto key = taken_.begin();
    for (size_t i = 0; i < kMaxNamedConflicts && key != taken_.end() && !freed; ++i, ++key) {
      const auto found = ports_.find(*key);
      if (found == ports_.end()) continue;
      const Port& port = found->second;
      freed = is_free(*key, port.address.value_or(port.taken4 ? Ip() : Ip::v6({})));
    }
    return ok_status();
  };
  return (vxlan::is_in_namespace(host) ? probe() : vxlan::run_in_namespace(host, probe)) && freed;
}

std::set<MeshFaults::Port> PortLeads::taken() const {
  std::set<MeshFaults::Port> out;
  for (const Key& key : taken_) {
    const Port& port = ports_.at(key);
    if (port.taken4) out.insert({Family::kV4, key.protocol, key.number, key.address});
    if (port.taken6) out.insert({Family::kV6, key.protocol, key.number, key.address});
  }
  return out;
}

std::vector<Error> PortLeads::conflicts() const {
  std::vector<Error> out;
  for (const Key& key : taken_) {
    if (out.size() == kMaxNamedConflicts) {
      out.push_back(already_exists(std::to_string(taken_.size() - kMaxNamedConflicts) +
                                   " more ports of services are already in use on this host"));
      break;
    }
    // Who has both families' is told of once.
    const Port& port = ports_.at(key);
    out.push_back(port.taken4 ? *port.taken4 : *port.taken6);
  }
  return out;
}

}  // namespace shoal::worker

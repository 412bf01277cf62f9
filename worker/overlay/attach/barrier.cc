#include "worker/overlay/attach/barrier.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "base/codec/bytes.h"
#include "base/runtime/system_ports.h"
#include "vxlan/crypt/udp.h"
#include "vxlan/filter/barrier.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {
namespace {

struct Wanted {
  std::set<Vni> encrypted;
  std::set<Vni> clear;
};

Wanted wanted_of(const WorkerState& state) {
  Wanted wanted;
  for (const OverlayNetwork& network : state.networks) {
    (accepts(network, PathTransport::kVxlan) ? wanted.clear : wanted.encrypted).insert(network.vni);
  }
  return wanted;
}

constexpr Duration kIntrusionTold = std::chrono::minutes(1);

// Of a VXLAN packet all but the frame.
Bytes vxlan_header(Vni vni) {
  ByteWriter header;
  header.u32(0x08000000);  // the VNI counts
  header.u32(vni.value << 8);
  return header.take();
}

std::string table() { return "table inet " + std::string(vxlan::kBarrierTable); }

Error unsafe(const std::string& did) {
  return internal_error(
      "encrypted networks are not safe on this host: it " + did + " a cleartext test packet that " +
      table() + " should drop: other rules modify VXLAN packets first; check `nft list ruleset`");
}

// Whether the packet filter let it go.
bool plant(const UniqueFd& probe, const HostPort& to, const Bytes& packet) {
  vxlan::SocketAddress address = vxlan::SocketAddress::of(to);
  return sendto(probe.get(), packet.data(), packet.size(), MSG_DONTWAIT, address.get(),
                address.size) >= 0;
}

bool is_local_address(const vxlan::NamespaceFd& host, const Ip& ip) {
  bool local = true;
  (void)vxlan::run_in_namespace(host, [&] {
    const UniqueFd fd(socket(ip.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    vxlan::SocketAddress address = vxlan::SocketAddress::of({ip, 0});
    local = bind(fd.get(), address.get(), address.size) == 0 || errno != EADDRNOTAVAIL;
    return ok_status();
  });
  return local;
}

}  // namespace

// Only hosts with encrypted overlays are told of every change of rules.
Status Barrier::watch() {
  if (rules_) return ok_status();
  SHOAL_TRY(vxlan::run_in_namespace(host_, [&]() -> Status {
    rules_.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here()));
    return ok_status();
  }));
  token_ = SHOAL_TRY(watches_.add(rules_->fd()));
  return ok_status();
}

bool Barrier::handle_event(uint64_t token) {
  if (token_ == 0 || token != token_) return false;
  // The host's other tables change with every attach.
  if (!rules_->drain_naming(vxlan::kBarrierTable)) return false;
  changed_ = true;
  return true;
}

// Nothing when there is no such table.
Result<std::optional<std::set<Vni>>> Barrier::list() {
  if (!socket_) socket_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host_)));
  std::optional<std::set<Vni>> vnis;
  const auto elements = socket_->list(vxlan::kBarrierTable, vxlan::kBarrierVnis);
  if (!elements && elements.error().code == ErrorClass::kNotFound) return vnis;
  if (!elements) return elements.error();
  vnis.emplace();
  for (const vxlan::MapElement& element : *elements) {
    if (const auto vni = vxlan::vni_of(element)) vnis->insert(*vni);
  }
  return vnis;
}

// Also one that an earlier process left.
Result<size_t> Barrier::take_away() {
  if (gone_) return 0;
  const auto there = list();
  // Where nftables cannot be asked it holds nothing.
  const bool any = there.ok() && there->has_value();
  if (any) SHOAL_TRY(vxlan::remove_barrier(host_));
  rules_.reset();
  token_ = 0;
  vnis_.reset();
  stands_ = false;
  gone_ = true;
  return any ? 1 : 0;
}

// What is not read whole is not known.
Status Barrier::look_at(uint16_t port) {
  changed_ = false;
  vnis_.reset();
  std::optional<std::set<Vni>> listed = SHOAL_TRY(list());
  stands_ = SHOAL_TRY(vxlan::has_barrier(host_, port));
  port_ = port;
  vnis_ = std::move(listed).value_or(std::set<Vni>());
  return ok_status();
}

Status Barrier::change(const std::set<Vni>& before, const std::set<Vni>& wanted) {
  std::vector<vxlan::ElementChange> changes;
  for (const Vni vni : before) {
    if (!wanted.contains(vni)) changes.push_back({false, vxlan::barrier_element(vni)});
  }
  for (const Vni vni : wanted) {
    if (!before.contains(vni)) changes.push_back({true, vxlan::barrier_element(vni)});
  }
  return socket_->change(vxlan::kBarrierTable, changes);
}

Result<size_t> Barrier::ensure(const WorkerState& state, bool complete, bool look) {
  const auto [encrypted, clear] = wanted_of(state);
  if (encrypted.empty() && complete) return take_away();
  if (encrypted.empty() && !rules_) {
    if (gone_ || clear.empty()) return 0;
    // An earlier process may have left the VNI of a network that is no longer encrypted.
    const auto left = list();
    gone_ = !left.ok() || !left->has_value();
    if (gone_) return 0;
  }
  gone_ = false;
  SHOAL_TRY(watch());
  const uint16_t port = state.data_path_port;
  if (changed_ || !vnis_ || port != port_ || (look && generation_.moved(*rules_))) {
    SHOAL_TRY(look_at(port));
  }
  std::set<Vni> wanted = encrypted;
  if (!complete) {
    std::set_difference(vnis_->begin(), vnis_->end(), clear.begin(), clear.end(),
                        std::inserter(wanted, wanted.end()));
  }
  if (stands_ && wanted == *vnis_) return 0;
  const std::set<Vni> before = *vnis_;
  // Until it is read back nothing is known.
  vnis_.reset();
  counted_.reset();
  if (!stands_ || !change(before, wanted).ok()) {
    SHOAL_TRY(vxlan::replace_barrier(host_, port, wanted));
  }
  // Our own change is no reason to look again.
  rules_->drain();
  SHOAL_TRY(look_at(port));
  if (stands_ && *vnis_ == wanted) return 1;
  vnis_.reset();
  return unavailable(
      "another program keeps changing the cleartext drop rules of encrypted networks (" + table() +
      "): find it with `nft monitor`");
}

Status Barrier::make_probe(const Ip& local) {
  if (probe_.valid() && probe_local_.family() == local.family()) return ok_status();
  return vxlan::run_in_namespace(host_, [&]() -> Status {
    probe_ = UniqueFd(socket(local.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    probe_local_ = local;
    return probe_.valid() ? ok_status() : vxlan::errno_error(errno, "open a socket");
  });
}

void Barrier::test_way_out(const WorkerState& state) {
  const HostPort self{state.data_path_address, state.data_path_port};
  if (!plant(probe_, self, vxlan_header(*vnis_->begin()))) return;
  problems_.push_back(unsafe("sent"));
}

// The packet arrives some moments later: the next test counts it.
Status Barrier::test_way_in(const WorkerState& state) {
  const uint64_t now = SHOAL_TRY(socket_->count(vxlan::kBarrierTable, vxlan::kClearIn));
  if (counted_ && now == *counted_) problems_.push_back(unsafe("accepted"));
  if (counted_ && now > *counted_ + 1) {
    intruders_ += now - *counted_ - 1;
    intruded_ = SystemClock().now();
  }
  counted_.reset();
  const HostPort self{state.data_path_address, state.data_path_port};
  // A packet for an address that the host has lost would leave, and so never be counted.
  if (is_local_address(host_, self.ip) && plant(probe_, self, {0})) counted_ = now;
  return ok_status();
}

void Barrier::test(const WorkerState& state) {
  problems_.clear();
  if (!stands_ || !vnis_ || vnis_->empty()) return;
  Status tested = make_probe(state.data_path_address);
  if (tested.ok()) {
    test_way_out(state);
    tested = test_way_in(state);
  }
  if (!tested.ok()) {
    problems_.push_back(
        tested.error().wrap("cannot test the cleartext drop rules of encrypted networks"));
  }
  if (!intruded_ || SystemClock().now() - *intruded_ > kIntrusionTold) return;
  problems_.push_back(
      permission_denied("this host receives cleartext or malformed VXLAN packets for encrypted "
                        "networks and drops them: see the counters in `nft list " +
                        table() + "`"));
}

}  // namespace shoal::worker

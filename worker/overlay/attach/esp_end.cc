#include "worker/overlay/attach/esp_end.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/crypt/udp.h"
#include "vxlan/filter/barrier.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker {
namespace {

using std::chrono::seconds;

constexpr const char* kComponent = "data_plane";
constexpr std::string_view kRefused = "networks encrypted with ESP do not work on this host";
// From one call for keys to the next, when the last one brought none.
constexpr Duration kAskAgain = seconds(10);
// One packet may be lost.
constexpr int kGreetings = 3;
// Longer than all greetings take.
constexpr Duration kPatience = seconds(20);

// Until the kernel removes them, should nobody do it before.
uint32_t seconds_until(Instant end) {
  const auto left = std::chrono::ceil<seconds>(end - SystemClock().now());
  // The kernel counts from the beginning of the second that it is in.
  return static_cast<uint32_t>(std::max<int64_t>(left.count(), 0) + 1);
}

size_t count_puts(const std::vector<vxlan::EspOp>& plan) {
  return static_cast<size_t>(std::count_if(plan.begin(), plan.end(), [](const auto& op) {
    return std::holds_alternative<vxlan::PutEspPolicy>(op);
  }));
}

}  // namespace

Result<size_t> EspEnd::stand_rules(bool look) {
  if (!rules_) {
    SHOAL_TRY(vxlan::run_in_namespace(host_, [&]() -> Status {
      rules_.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here()));
      return ok_status();
    }));
  }
  if (stands_ && (!look || !generation_.moved(*rules_))) return 0;
  stands_ = false;
  if (SHOAL_TRY(vxlan::has_esp_table(host_))) return 0;
  SHOAL_TRY(vxlan::replace_esp_table(host_));
  return 1;
}

Result<size_t> EspEnd::stand_states(const WorkerState& state, bool complete) {
  const vxlan::EspSeen seen = SHOAL_TRY(socket_->list());
  forget_lost(seen);
  count(seen);
  vxlan::EspWanted wanted{local_, {}, {}};
  for (const auto& [index, given] : given_) wanted.states.insert({given.in, given.out});
  for (const TunnelHost& host : state.tunnel_hosts) wanted.hosts.insert(host.vtep);
  if (!complete) {
    for (const auto& [id, found] : seen.states) wanted.hosts.insert({id.destination, found.source});
  }
  const std::vector<vxlan::EspOp> plan = vxlan::plan_esp(wanted, seen);
  if (plan.empty()) return 0;
  SHOAL_TRY(socket_->apply(plan));
  if (count_puts(plan) > 0 && count_puts(plan_esp(wanted, SHOAL_TRY(socket_->list()))) > 0) {
    return unavailable(
        "another program keeps changing the IPsec policies of encrypted networks: watch the "
        "changes with `ip xfrm monitor`");
  }
  return plan.size();
}

Result<size_t> EspEnd::stand(const WorkerState& state, bool complete, bool look) {
  const std::lock_guard lock(guard_);
  // All overlays in clear would be cut off.
  if (state.data_path_port == vxlan::kEspPort) {
    return conflict(
        "UDP port " + std::to_string(vxlan::kEspPort) +
        " is needed for ESP, but is this cluster's data path port: use -o encryption=tunnel");
  }
  // NAT cannot correct the UDP checksum inside ESP, which covers the addresses (RFC 3715, 2.1).
  if (state.behind_nat) {
    nat_warning_.raise({"esp-behind-nat",
                        "this node is behind NAT, which networks encrypted with ESP cannot cross",
                        "create these networks with -o encryption=tunnel instead"});
  } else {
    nat_warning_.clear();
  }
  gone_ = false;
  if (!socket_) socket_.emplace(SHOAL_TRY(vxlan::EspSocket::open(host_)));
  if (!filter_) filter_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host_)));
  if (local_ != state.data_path_address) {
    local_ = state.data_path_address;
    given_.clear();
    hosts_.clear();
    sources_.clear();
    on_ = stands_ = false;
  }
  forget_moved(state);
  const bool stood = stands_;
  size_t changes = SHOAL_TRY(stand_rules(look));
  if (!stood || look) {
    stands_ = false;
    changes += SHOAL_TRY(stand_states(state, complete));
  }
  // Before any key is taken: whoever has one of them could have frames of their own sealed.
  SHOAL_TRY(hold_source_ports());
  stands_ = on_ = true;
  return changes;
}

Result<size_t> EspEnd::take_away() {
  const std::lock_guard lock(guard_);
  if (gone_) return 0;
  nat_warning_.clear();
  on_ = stands_ = false;
  given_.clear();
  packets_.clear();
  hosts_.clear();
  refused_.reset();
  rules_.reset();
  sources_.clear();
  size_t changes = 0;
  if (!socket_) {
    // A kernel without IPsec holds nothing of it.
    if (auto opened = vxlan::EspSocket::open(host_); opened.ok()) socket_ = *std::move(opened);
  }
  if (socket_) {
    const auto plan = vxlan::plan_esp_removal(SHOAL_TRY(socket_->list()));
    SHOAL_TRY(socket_->apply(plan));
    changes = plan.size();
  }
  // Last, as it keeps from the underlay what was opened until now. Where nftables is missing there
  // is nothing of it.
  const Status removed = vxlan::remove_esp_table(host_);
  if (changes > 0) SHOAL_TRY(removed);
  socket_.reset();
  gone_ = true;
  return changes;
}

// An IPsec state names its peer's address, so a peer that moved needs new keys.
void EspEnd::forget_moved(const WorkerState& state) {
  if (given_.empty()) return;
  std::map<TunnelKey, Ip> addresses;
  for (const TunnelHost& host : state.tunnel_hosts) addresses.emplace(host.key, host.vtep);
  std::vector<uint32_t> moved;
  for (const auto& [index, given] : given_) {
    const auto address = addresses.find(given.peer);
    if (address == addresses.end() || address->second == given.out.destination) continue;
    hosts_[given.peer].asked = Instant{INT64_MIN};
    moved.push_back(index);
  }
  for (const uint32_t index : moved) forget(index);
}

// They ended, or somebody removed them.
void EspEnd::forget_lost(const vxlan::EspSeen& seen) {
  std::vector<uint32_t> lost;
  for (const auto& [index, given] : given_) {
    const bool whole =
        seen.states.contains(given.in) && (given.send || seen.states.contains(given.out));
    if (!whole) lost.push_back(index);
  }
  for (const uint32_t index : lost) {
    hosts_[given_.at(index).peer].asked = Instant{INT64_MIN};
    forget(index);
  }
}

void EspEnd::count(const vxlan::EspSeen& seen) {
  const auto packets = [&](const vxlan::EspStateId& id) {
    const auto state = seen.states.find(id);
    return state == seen.states.end() ? 0 : state->second.packets;
  };
  packets_.clear();
  for (auto& [index, given] : given_) {
    const Packets& of_session = packets_[index] = {packets(given.out), packets(given.in)};
    if (of_session.received > 0) hosts_[given.peer].unheard_since.reset();
    const vxlan::EspSeen::State& in = seen.states.at(given.in);  // else it was forgotten
    replayed_ += in.replayed - std::exchange(given.replayed, in.replayed);
    forged_ += in.forged - std::exchange(given.forged, in.forged);
  }
}

std::map<std::string, uint64_t> EspEnd::drops() {
  const std::lock_guard lock(guard_);
  if (!on_) return {};
  std::map<std::string, uint64_t> out = {{"replayed", replayed_}, {"forged", forged_}};
  const Result<uint64_t> clear = filter_->count(vxlan::kEspTable, vxlan::kClearIn);
  if (clear.ok()) out["in_clear"] = *clear;
  return out;
}

std::vector<TunnelKey> EspEnd::find_keyless(const std::set<TunnelKey>& hosts) {
  const std::lock_guard lock(guard_);
  std::erase_if(hosts_, [&](const auto& host) { return !hosts.contains(host.first); });
  if (!on_) return {};
  const Instant now = SystemClock().now();
  std::set<TunnelKey> keyed;
  for (const auto& [index, given] : given_) {
    if (given.send || !hosts.contains(given.peer)) continue;
    keyed.insert(given.peer);
    Host& host = hosts_[given.peer];
    host.address = given.out.destination;
    if (!host.unheard_since) host.unheard_since = now;
  }
  std::vector<TunnelKey> keyless;
  for (const TunnelKey& key : hosts) {
    Host& host = hosts_[key];
    if (keyed.contains(key)) continue;
    host.unheard_since.reset();
    if (now < host.asked + kAskAgain) continue;
    host.asked = now;
    keyless.push_back(key);
  }
  return keyless;
}

Status EspEnd::hold_source_ports() {
  if (!sources_.empty()) return ok_status();
  return vxlan::run_in_namespace(host_, [&]() -> Status {
    std::vector<UniqueFd> held;
    for (const uint16_t port : {vxlan::kEspSourcePort, vxlan::kEspSecondSourcePort}) {
      UniqueFd made(socket(local_.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
      vxlan::SocketAddress from = vxlan::SocketAddress::of({local_, port});
      if (!made.valid() || bind(made.get(), from.get(), from.size) != 0) {
        return vxlan::errno_error(errno, "bind " + from.host_port().str() + "/udp");
      }
      held.push_back(std::move(made));
    }
    sources_ = std::move(held);
    return ok_status();
  });
}

// A VXLAN packet without a VNI, which is dropped where it arrives. Whether it left this host.
bool EspEnd::greet(const Ip& host) {
  constexpr std::array<uint8_t, 8> kNoVni{};
  vxlan::SocketAddress to = vxlan::SocketAddress::of({host, vxlan::kEspPort});
  return !sources_.empty() && sendto(sources_.front().get(), kNoVni.data(), kNoVni.size(),
                                     MSG_DONTWAIT, to.get(), to.size) >= 0;
}

std::vector<Error> EspEnd::find_problems() {
  const std::lock_guard lock(guard_);
  std::vector<Error> problems;
  if (!on_) return problems;
  if (refused_) problems.push_back(*refused_);
  // IPsec has no part in what a host says to itself: this is in clear.
  if (stands_ && greet(local_)) {
    problems.push_back(internal_error(
        "encrypted networks are not safe on this host: it sent a cleartext test packet that table "
        "inet " +
        std::string(vxlan::kEspTable) +
        " should drop: other rules modify VXLAN packets first; check `nft list ruleset`"));
  }
  for (auto& [index, given] : given_) {
    if (given.send || given.greetings == kGreetings) continue;
    ++given.greetings;
    greet(given.out.destination);  // what is lost is missed there
  }
  const Instant now = SystemClock().now();
  for (const auto& [key, host] : hosts_) {
    if (!host.unheard_since || now - *host.unheard_since < kPatience) continue;
    problems.push_back(
        unavailable("no ESP packets arrive from the node at " + host.address.str() +
                    ", although the key exchange succeeded: allow IP protocol 50 in the firewalls "
                    "between the nodes, or create networks with -o encryption=tunnel"));
  }
  return problems;
}

void EspEnd::install(const Session& session) {
  const std::lock_guard lock(guard_);
  if (!on_ || session.address.family() != local_.family()) return;
  Given given{session.peer,
              {local_, vxlan::spi_of(session.index)},
              {session.address, vxlan::spi_of(session.remote_index)},
              session.send,
              session.expires};
  const Status added =
      socket_->add({session.address, given.in, session.receive, seconds_until(session.expires)});
  if (!added.ok()) {
    refused_ = added.error().wrap(std::string(kRefused));
    return;
  }
  refused_.reset();
  given_.insert_or_assign(session.index, std::move(given));
}

void EspEnd::use(uint32_t index) {
  const std::lock_guard lock(guard_);
  const auto found = given_.find(index);
  if (found == given_.end() || !found->second.send) return;
  Given& given = found->second;
  const Status added = socket_->add({local_, given.out, *given.send, seconds_until(given.expires)});
  if (!added.ok()) {
    refused_ = added.error().wrap(std::string(kRefused));
    return forget(index);
  }
  given.send.reset();
}

void EspEnd::forget(uint32_t index) {
  const auto found = given_.find(index);
  if (found == given_.end()) return;
  std::vector<vxlan::EspOp> plan = {vxlan::DeleteEspState{found->second.in}};
  if (!found->second.send) plan.push_back(vxlan::DeleteEspState{found->second.out});
  // What stays is found by the next look, and ends by itself.
  const Status removed = socket_->apply(plan);
  if (!removed.ok())
    log::warn(kComponent, "cannot remove IPsec state error={}", removed.error().message);
  given_.erase(found);
}

void EspEnd::revoke(uint32_t index) {
  const std::lock_guard lock(guard_);
  forget(index);
}

std::map<uint32_t, vxlan::EspKeeper::Packets> EspEnd::packets() {
  const std::lock_guard lock(guard_);
  return packets_;
}

}  // namespace shoal::worker

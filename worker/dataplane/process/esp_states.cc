#include "worker/dataplane/process/esp_states.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/filter/barrier.h"

namespace shoal::worker::dataplane {
namespace {

using std::chrono::seconds;

constexpr char kEspLog[] = "dataplane_process";
constexpr std::string_view kRefused = "networks encrypted with ESP do not work on this host";
// From one call for keys to the next, when the last one brought none.
constexpr Duration kAskAgain = seconds(10);
// One packet may be lost.
constexpr int kGreetings = 3;
// Longer than all greetings take.
constexpr Duration kUnheardTime = seconds(20);

// The kernel removes a state after this time, even if this process is gone.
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

Result<EspApplied> EspStates::apply(ApplyEsp wanted) {
  const std::lock_guard lock(guard_);
  if (!socket_) socket_.emplace(SHOAL_TRY(vxlan::EspSocket::open_here()));
  if (wanted_.local != wanted.local) {
    given_.clear();
    hosts_.clear();
    sources_.clear();
  }
  wanted_ = std::move(wanted);
  forget_moved();
  const vxlan::EspSeen seen = SHOAL_TRY(look());
  vxlan::EspWanted kept{wanted_.local, {}, {}};
  for (const auto& [index, given] : given_) kept.states.insert({given.in, given.out});
  for (const auto& [key, address] : wanted_.hosts) kept.hosts.insert(address);
  if (!wanted_.complete) {
    for (const auto& [id, found] : seen.states) kept.hosts.insert({id.destination, found.source});
  }
  const std::vector<vxlan::EspOp> plan = vxlan::plan_esp(kept, seen);
  SHOAL_TRY(socket_->apply(plan));
  if (count_puts(plan) > 0 && count_puts(plan_esp(kept, SHOAL_TRY(socket_->list()))) > 0) {
    return unavailable(
        "another program keeps changing the IPsec policies of encrypted networks: watch the "
        "changes with `ip xfrm monitor`");
  }
  return EspApplied{plan.size(), takes_keys()};
}

void EspStates::hold_ports(std::vector<UniqueFd> sockets) {
  const std::lock_guard lock(guard_);
  if (socket_) sources_ = std::move(sockets);
}

void EspStates::stop() {
  const std::lock_guard lock(guard_);
  sources_.clear();
  given_.clear();
  packets_.clear();
  hosts_.clear();
  refused_.reset();
  socket_.reset();
}

void EspStates::remove_states() {
  const std::lock_guard lock(guard_);
  if (!socket_) return;
  const auto remove = [this]() -> Status {
    std::vector<vxlan::EspOp> plan;
    const vxlan::EspSeen seen = SHOAL_TRY(socket_->list());
    plan.reserve(seen.states.size());
    for (const auto& [id, state] : seen.states) {
      plan.emplace_back(vxlan::DeleteEspState{id});
    }
    return socket_->apply(plan);
  };
  if (const Status removed = remove(); !removed) {
    log::warn(kEspLog, "cannot remove IPsec state error={}", removed.error().message);
  }
}

void EspStates::refresh() {
  const std::lock_guard lock(guard_);
  if (!takes_keys() || !look()) return;  // shoald's next apply() reports the error.
  for (auto& [index, given] : given_) {
    if (given.send || given.greetings == kGreetings) continue;
    ++given.greetings;
    greet(given.out.destination);  // The other host reports a loss.
  }
}

Result<vxlan::EspSeen> EspStates::look() {
  vxlan::EspSeen seen = SHOAL_TRY(socket_->list());
  forget_lost(seen);
  count(seen);
  return seen;
}

// An IPsec state names its peer's address, so a peer that moved needs new keys.
void EspStates::forget_moved() {
  std::vector<uint32_t> moved;
  for (const auto& [index, given] : given_) {
    const auto address = wanted_.hosts.find(given.peer);
    if (address == wanted_.hosts.end() || address->second == given.out.destination) continue;
    hosts_[given.peer].asked = Instant{INT64_MIN};
    moved.push_back(index);
  }
  for (const uint32_t index : moved) forget(index);
}

// They ended, or somebody removed them.
void EspStates::forget_lost(const vxlan::EspSeen& seen) {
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

void EspStates::count(const vxlan::EspSeen& seen) {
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

std::vector<vxlan::PublicKey> EspStates::find_keyless(const std::set<vxlan::PublicKey>& needed) {
  const std::lock_guard lock(guard_);
  std::erase_if(hosts_, [&](const auto& host) { return !needed.contains(host.first); });
  if (!takes_keys()) return {};
  const Instant now = SystemClock().now();
  std::set<vxlan::PublicKey> keyed;
  for (const auto& [index, given] : given_) {
    if (given.send || !needed.contains(given.peer)) continue;
    keyed.insert(given.peer);
    Host& host = hosts_[given.peer];
    host.address = given.out.destination;
    if (!host.unheard_since) host.unheard_since = now;
  }
  std::vector<vxlan::PublicKey> keyless;
  for (const vxlan::PublicKey& key : needed) {
    Host& host = hosts_[key];
    if (keyed.contains(key)) continue;
    host.unheard_since.reset();
    if (now < host.asked + kAskAgain) continue;
    host.asked = now;
    keyless.push_back(key);
  }
  return keyless;
}

// A VXLAN packet without a VNI, which is dropped where it arrives. Whether it left this host.
bool EspStates::greet(const Ip& host) {
  constexpr std::array<uint8_t, 8> kNoVni{};
  vxlan::SocketAddress to = vxlan::SocketAddress::of({host, vxlan::kEspPort});
  return !sources_.empty() && sendto(sources_.front().get(), kNoVni.data(), kNoVni.size(),
                                     MSG_DONTWAIT, to.get(), to.size) >= 0;
}

EspStatus EspStates::status(bool test_rules) {
  const std::lock_guard lock(guard_);
  EspStatus status{{}, replayed_, forged_};
  if (!takes_keys()) return status;
  if (refused_) status.problems.push_back(*refused_);
  // IPsec does not apply to what a host sends to itself, so this packet is cleartext.
  if (test_rules && greet(wanted_.local)) {
    status.problems.push_back(internal_error(
        "encrypted networks are not safe on this host: it sent a cleartext test packet that table "
        "inet " +
        std::string(vxlan::kEspTable) +
        " should drop: other rules modify VXLAN packets first; check `nft list ruleset`"));
  }
  const Instant now = SystemClock().now();
  for (const auto& [key, host] : hosts_) {
    if (!host.unheard_since || now - *host.unheard_since < kUnheardTime) continue;
    status.problems.push_back(
        unavailable("no ESP packets arrive from the node at " + host.address.str() +
                    ", although the key exchange succeeded: allow IP protocol 50 in the firewalls "
                    "between the nodes, or run `shoal network update --opt "
                    "encryption=tunnel NETWORK`"));
  }
  return status;
}

void EspStates::install(const Session& session) {
  const std::lock_guard lock(guard_);
  if (!takes_keys() || session.address.family() != wanted_.local.family()) return;
  Given given{session.peer,
              {wanted_.local, vxlan::spi_of(session.index)},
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

void EspStates::use(uint32_t index) {
  const std::lock_guard lock(guard_);
  const auto found = given_.find(index);
  if (found == given_.end() || !found->second.send) return;
  Given& given = found->second;
  const Status added =
      socket_->add({wanted_.local, given.out, *given.send, seconds_until(given.expires)});
  if (!added.ok()) {
    refused_ = added.error().wrap(std::string(kRefused));
    return forget(index);
  }
  given.send.reset();
}

void EspStates::forget(uint32_t index) {
  const auto found = given_.find(index);
  if (found == given_.end()) return;
  std::vector<vxlan::EspOp> plan = {vxlan::DeleteEspState{found->second.in}};
  if (!found->second.send) plan.push_back(vxlan::DeleteEspState{found->second.out});
  // What stays is found by the next look, and ends by itself.
  const Status removed = socket_->apply(plan);
  if (!removed.ok())
    log::warn(kEspLog, "cannot remove IPsec state error={}", removed.error().message);
  given_.erase(found);
}

void EspStates::revoke(uint32_t index) {
  const std::lock_guard lock(guard_);
  forget(index);
}

std::map<uint32_t, vxlan::EspKeeper::Packets> EspStates::packets() {
  const std::lock_guard lock(guard_);
  return packets_;
}

}  // namespace shoal::worker::dataplane

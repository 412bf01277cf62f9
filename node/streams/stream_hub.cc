#include "node/streams/stream_hub.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <thread>
#include <utility>

#include "base/types/format.h"

namespace shoal::node {
namespace {

// This allows for one lost SYN.
constexpr Duration kStreamConnectTime = std::chrono::seconds(2);
constexpr Duration kStreamHandshakeTime = std::chrono::seconds(5);
// A dialer tries again when its parked connection is closed.
constexpr Duration kStreamParkTime = std::chrono::seconds(8);
// connect() waits this long at one manager.
constexpr Duration kStreamRelayTime = std::chrono::seconds(3);
constexpr Duration kStreamPollTime = std::chrono::milliseconds(50);
constexpr Duration kStreamRedialTime = std::chrono::milliseconds(200);

Instant hub_now() { return {std::chrono::steady_clock::now().time_since_epoch().count()}; }

// The time that one route has before the next is tried too. A caller that can wait, such as a move,
// rather gets the direct route. One that cannot, such as a shell, rather gets any.
Duration stream_head_start(Duration timeout) {
  return std::clamp<Duration>(timeout / 32, std::chrono::milliseconds(250), kStreamConnectTime);
}

}  // namespace

// The attempts of one end to open one stream. They run at the same time, so that an address that
// drops packets delays none of the others.
struct StreamHub::Race {
  Race(const std::string& name, const NodeId& peer, StreamRoutes known)
      : key{name, known.self, peer}, routes(std::move(known)) {}

  const Key key;
  const StreamRoutes routes;
  std::stop_source over;  // It closes the connections of the attempts that still run.
  TlsPtr winner;
  size_t running = 0;
  bool reaches_peer = false;  // The direct address has accepted the connection.
  std::optional<Error> error;
};

void StreamHub::take(UniqueFd socket) {
  if (const std::lock_guard lock(mutex_); !handshake_rate_.allow(hub_now())) return;
  begin_handshake(std::move(socket));
}

// The oldest handshake makes room, so that silent strangers cannot lock the nodes out.
void StreamHub::begin_handshake(UniqueFd socket) {
  const auto stream = std::make_shared<TlsStream>(std::move(socket), stopping_);
  const std::lock_guard lock(mutex_);
  if (handshakes_.size() == kMaxHandshakes) {
    handshakes_.front()->close();
    handshakes_.pop_front();
  }
  handshakes_.push_back(stream);
  threads_.post([this, stream] {
    (void)serve(stream);  // The dialer reports the failure.
    const std::lock_guard served(mutex_);
    std::erase(handshakes_, stream);
  });
}

Status StreamHub::serve(const TlsPtr& stream) {
  auto tls = SHOAL_TRY(ports_.make_tls(false));
  const manager::Caller caller = SHOAL_TRY(stream->handshake(std::move(tls), kStreamHandshakeTime));
  const std::string hello = SHOAL_TRY(stream->receive(kStreamHandshakeTime));
  const NodeId wanted = SHOAL_TRY(NodeId::parse(hello.substr(0, kIdLength)));
  const Key key{hello.substr(kIdLength), caller.node, wanted};
  const StreamRoutes routes = ports_.routes(caller.node);
  const bool ends_here = wanted == routes.self;
  const bool is_member = routes.peer_name || caller.node == routes.self;
  if (key.name.size() > kMaxName || !is_member || !(ends_here || routes.is_manager)) {
    return permission_denied("this node does not serve the stream");
  }
  if (const auto server = ports_.servers.find(key.name); server != ports_.servers.end()) {
    if (ends_here) server->second(caller, stream);
  } else if (const TlsPtr other = park(key, stream)) {
    relay(stream, other);
  }
  return ok_status();
}

StreamHub::TlsPtr StreamHub::park(const Key& key, const TlsPtr& stream) {
  const std::lock_guard lock(mutex_);
  std::erase(handshakes_, stream);
  if (key.from != key.to) {
    if (TlsPtr other = unpark({key.name, key.to, key.from})) return other;
  }
  const auto own = static_cast<size_t>(std::ranges::count_if(
      parked_, [&](const auto& each) { return each.first.from == key.from; }));
  if (parked_.size() == kMaxParked || own == kMaxParkedPerNode) return nullptr;
  parked_[key] = stream;
  changed_.notify_all();
  threads_.after(kStreamParkTime, [this, key, weak = std::weak_ptr(stream)] {
    const std::lock_guard expired(mutex_);
    const auto found = parked_.find(key);
    if (found != parked_.end() && found->second == weak.lock()) parked_.erase(found);
  });
  return nullptr;
}

StreamHub::TlsPtr StreamHub::unpark(const Key& key) {
  const auto entry = parked_.extract(key);
  // A dialer sends nothing while it waits.
  return entry.empty() || entry.mapped()->is_readable() ? nullptr : entry.mapped();
}

void StreamHub::relay(const TlsPtr& one, const TlsPtr& other) {
  if (relay_threads_ >= 2 * kMaxRelays) return;
  if (!one->send("", kStreamHandshakeTime) || !other->send("", kStreamHandshakeTime)) return;
  const auto copy = [this](const TlsPtr& from, const TlsPtr& to) {
    while (true) {
      const Result<std::string> message = from->receive(std::nullopt);
      if (!message || !to->send(*message, std::nullopt)) break;
    }
    to->close();
    --relay_threads_;
  };
  relay_threads_ += 2;
  threads_.post(std::bind_front(copy, one, other));
  threads_.post(std::bind_front(copy, other, one));
}

Result<StreamHub::TlsPtr> StreamHub::dial(Race& race, const std::optional<HostPort>& address) {
  std::array<int, 2> ends{-1, -1};
  if (address) {
    ends[0] = socket(address->ip.is_v4() ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  } else if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0) {
    begin_handshake(UniqueFd(ends[1]));
  }
  if (ends[0] < 0) return unavailable(format("cannot create a socket: {}", std::strerror(errno)));
  TlsPtr stream = std::make_shared<TlsStream>(UniqueFd(ends[0]), stopping_);
  const std::stop_callback cancel(race.over.get_token(), [open = stream] { open->close(); });
  if (address) SHOAL_TRY(stream->connect(*address, kStreamConnectTime));
  if (address && address == race.routes.direct) {
    const std::lock_guard lock(mutex_);
    race.reaches_peer = true;
  }
  auto tls = SHOAL_TRY(ports_.make_tls(true));
  const manager::Caller other = SHOAL_TRY(stream->handshake(std::move(tls), kStreamHandshakeTime));
  // The disk of a locked manager has a worker's certificate with that manager's ID.
  const bool is_expected = race.routes.manager_ids.contains(other.node)
                               ? other.role == manager::Role::kManager
                               : other.node == race.key.to;
  if (address && !is_expected) return unavailable("another node answers at this address");
  SHOAL_TRY(stream->send(race.key.to.str() + race.key.name, kStreamHandshakeTime));
  return stream;
}

void StreamHub::try_route(Race& race, const std::optional<HostPort>& address) {
  const bool is_direct = address ? address == race.routes.direct : race.key.from == race.key.to;
  const Result<TlsPtr> dialed = dial(race, address);
  bool is_ready = false;
  if (dialed) {
    const std::stop_callback cancel(race.over.get_token(), [&dialed] { (*dialed)->close(); });
    is_ready = (*dialed)->receive(is_direct ? kStreamParkTime : kStreamRelayTime).ok();
  }
  const std::lock_guard lock(mutex_);
  if (is_ready && !race.winner) race.winner = *dialed;
  if (!is_ready && (is_direct || !race.error)) {
    const Error error = dialed ? unavailable("the node did not accept it") : dialed.error();
    race.error = address && !dialed ? error.wrap(address->str()) : error;
  }
  if (is_direct && !dialed) race.reaches_peer = false;
  --race.running;
  changed_.notify_all();
}

// Returns the error of the direct route, if there is one.
Result<NodeStreamPtr> StreamHub::try_routes(const RacePtr& race, Duration head_start,
                                            const std::stop_token& stop) {
  const StreamRoutes& routes = race->routes;
  const bool is_local = race->key.from == race->key.to;
  std::deque<std::optional<HostPort>> addresses;
  if (routes.direct && !is_local) addresses.push_back(routes.direct);
  if (routes.is_manager || is_local) addresses.emplace_back();
  for (const HostPort& address : routes.managers) {
    if (address != routes.direct && !is_local) addresses.emplace_back(address);
  }
  std::unique_lock lock(mutex_);
  Instant next_at = hub_now();
  while (!race->winner && !stop.stop_requested() && (race->running > 0 || !addresses.empty())) {
    // The peer is not ready yet. At a manager, the stream would miss the direct route.
    if (race->reaches_peer && race->running == 0) break;
    const bool is_due = race->running == 0 || (hub_now() >= next_at && !race->reaches_peer);
    if (addresses.empty() || !is_due) {
      changed_.wait_for(lock, kStreamPollTime);
      continue;
    }
    if (threads_.post([this, race, address = addresses.front()] { try_route(*race, address); })) {
      ++race->running;
    }
    addresses.pop_front();
    next_at = hub_now() + head_start;
  }
  const TlsPtr winner = race->winner;
  const Error error = race->error.value_or(unavailable("no address is known"));
  lock.unlock();
  race->over.request_stop();
  if (!winner) return error;
  // Only one route gets this answer, so both ends choose the same.
  SHOAL_TRY(winner->send("", kStreamHandshakeTime));
  return NodeStreamPtr(winner);
}

Result<NodeStreamPtr> StreamHub::connect(const NodeId& peer, const std::string& name,
                                         Duration timeout, const std::stop_token& stop) {
  const Instant deadline = hub_now() + timeout;
  while (true) {
    const auto race = std::make_shared<Race>(name, peer, ports_.routes(peer));
    Result<NodeStreamPtr> stream = try_routes(race, stream_head_start(timeout), stop);
    if (stream) return stream;
    if (hub_now() >= deadline || stop.stop_requested() || stopping_.stop_requested()) {
      return unavailable(
          format("cannot open a stream to node {}, directly or through a manager: {}",
                 race->routes.peer_name.value_or(peer.str()), stream.error().message));
    }
    std::this_thread::sleep_for(kStreamRedialTime);
  }
}

// The dialer's answer shows that it has not just given up on this connection.
Status StreamHub::confirm(NodeStream& stream) {
  SHOAL_TRY(stream.send("", kStreamHandshakeTime));
  SHOAL_TRY(stream.receive(kStreamHandshakeTime));
  return ok_status();
}

void StreamHub::wait_at(Race& race, const HostPort& address) {
  while (!race.over.stop_requested() && !stopping_.stop_requested()) {
    const Result<TlsPtr> dialed = dial(race, address);
    bool is_chosen = false;
    if (dialed) {
      const std::stop_callback cancel(race.over.get_token(), [&dialed] { (*dialed)->close(); });
      // The first message is the manager's, and the second is the peer's answer to the same. The
      // manager ends the wait, because the peer would not learn in time that this node has left.
      is_chosen = (*dialed)->receive(2 * kStreamParkTime).ok() &&
                  (*dialed)->receive(kStreamHandshakeTime).ok();
    }
    if (is_chosen) {
      const std::lock_guard lock(mutex_);
      if (!race.winner) race.winner = *dialed;
      changed_.notify_all();
      return;
    }
    std::this_thread::sleep_for(kStreamRedialTime);
  }
}

Result<NodeStreamPtr> StreamHub::accept(const NodeId& peer, const std::string& name,
                                        Duration timeout, const std::stop_token& stop) {
  const Instant deadline = hub_now() + timeout;
  const Instant dial_at = hub_now() + stream_head_start(timeout);
  const auto race = std::make_shared<Race>(name, peer, ports_.routes(peer));
  const StreamRoutes& routes = race->routes;
  const Key key{name, peer, routes.self};
  bool has_dialed = peer == routes.self;
  TlsPtr stream;
  while (!stream && hub_now() < deadline && !stop.stop_requested() && !stopping_.stop_requested()) {
    if (hub_now() >= dial_at && !std::exchange(has_dialed, true)) {
      for (const HostPort& address : routes.managers) {
        threads_.post([this, race, address] { wait_at(*race, address); });
      }
    }
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kStreamPollTime,
                      [&] { return race->winner != nullptr || parked_.contains(key); });
    stream = race->winner;
    const TlsPtr direct = stream ? nullptr : unpark(key);
    lock.unlock();
    if (direct && confirm(*direct)) stream = direct;
  }
  race->over.request_stop();
  if (stream) return NodeStreamPtr(stream);
  return unavailable(
      format("node {} did not open its stream, directly or through a manager: run `shoal doctor`",
             routes.peer_name.value_or(peer.str())));
}

}  // namespace shoal::node

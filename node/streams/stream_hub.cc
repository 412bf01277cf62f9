#include "node/streams/stream_hub.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <thread>

#include "base/types/format.h"

namespace shoal::node {
namespace {

// This allows for one lost SYN.
constexpr Duration kStreamConnectTime = std::chrono::seconds(2);
constexpr Duration kStreamHandshakeTime = std::chrono::seconds(5);
// A dialer tries again when its parked connection is closed.
constexpr Duration kStreamParkTime = std::chrono::seconds(8);
// accept() waits this long for a direct connection before it also dials the managers.
constexpr Duration kStreamDirectTime = std::chrono::seconds(1);
// connect() waits this long at one manager.
constexpr Duration kStreamRelayTime = std::chrono::seconds(3);
constexpr Duration kStreamPollTime = std::chrono::milliseconds(50);
constexpr Duration kStreamRedialTime = std::chrono::milliseconds(200);

Instant hub_now() { return {std::chrono::steady_clock::now().time_since_epoch().count()}; }

}  // namespace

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
  if (parked_.size() == kMaxParked) return nullptr;
  parked_[key] = stream;
  parked_changed_.notify_all();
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

Result<StreamHub::Dialed> StreamHub::dial(const std::optional<HostPort>& address, const Key& key,
                                          const StreamRoutes& routes, const std::stop_token& stop) {
  std::array<int, 2> ends{-1, -1};
  if (address) {
    ends[0] = socket(address->ip.is_v4() ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  } else if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0) {
    begin_handshake(UniqueFd(ends[1]));
  }
  if (ends[0] < 0) return unavailable(format("cannot create a socket: {}", std::strerror(errno)));
  const auto stream = std::make_shared<TlsStream>(UniqueFd(ends[0]), stopping_);
  const std::stop_callback cancel(stop, [&stream] { stream->close(); });
  if (address) SHOAL_TRY(stream->connect(*address, kStreamConnectTime));
  auto tls = SHOAL_TRY(ports_.make_tls(true));
  const manager::Caller other = SHOAL_TRY(stream->handshake(std::move(tls), kStreamHandshakeTime));
  // The disk of a locked manager has a worker's certificate with that manager's ID.
  const bool is_expected = routes.manager_ids.contains(other.node)
                               ? other.role == manager::Role::kManager
                               : other.node == key.to;
  if (address && !is_expected) return unavailable("another node answers at this address");
  SHOAL_TRY(stream->send(key.to.str() + key.name, kStreamHandshakeTime));
  return Dialed{stream, other.node};
}

// Returns the error of the first route, which is the direct one if there is one.
Result<NodeStreamPtr> StreamHub::try_routes(const Key& key, const StreamRoutes& routes,
                                            const std::stop_token& stop) {
  std::vector<std::optional<HostPort>> addresses;
  if (routes.direct && key.from != key.to) addresses.push_back(routes.direct);
  if (routes.is_manager || key.from == key.to) addresses.emplace_back();
  for (const HostPort& address : routes.managers) {
    if (address != routes.direct) addresses.emplace_back(address);
  }
  std::optional<Error> first;
  for (const std::optional<HostPort>& address : addresses) {
    const Result<Dialed> dialed = dial(address, key, routes, stop);
    if (!dialed) {
      if (!first) first = address ? dialed.error().wrap(address->str()) : dialed.error();
      continue;
    }
    const bool is_direct = dialed->node == key.to;
    const std::stop_callback cancel(stop, [&dialed] { dialed->stream->close(); });
    const auto ready = dialed->stream->receive(is_direct ? kStreamParkTime : kStreamRelayTime);
    if (ready && dialed->stream->send("", kStreamHandshakeTime)) {
      return NodeStreamPtr(dialed->stream);
    }
    if (!first) first = unavailable("the node did not accept it");
    if (is_direct) break;
  }
  return first.value_or(unavailable("no address is known"));
}

Result<NodeStreamPtr> StreamHub::connect(const NodeId& peer, const std::string& name,
                                         Duration timeout, const std::stop_token& stop) {
  const Instant deadline = hub_now() + timeout;
  while (true) {
    const StreamRoutes routes = ports_.routes(peer);
    Result<NodeStreamPtr> stream = try_routes({name, routes.self, peer}, routes, stop);
    if (stream) return stream;
    if (hub_now() >= deadline || stop.stop_requested() || stopping_.stop_requested()) {
      return unavailable(
          format("cannot open a stream to node {}, directly or through a manager: {}",
                 routes.peer_name.value_or(peer.str()), stream.error().message));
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

Result<NodeStreamPtr> StreamHub::accept(const NodeId& peer, const std::string& name,
                                        Duration timeout, const std::stop_token& stop) {
  const Instant deadline = hub_now() + timeout;
  const StreamRoutes routes = ports_.routes(peer);
  const Key key{name, peer, routes.self};
  std::vector<TlsPtr> at_managers(routes.managers.size());
  size_t next = 0;
  Instant dial_at = hub_now() + kStreamDirectTime;
  while (!stop.stop_requested() && !stopping_.stop_requested()) {
    std::unique_lock lock(mutex_);
    parked_changed_.wait_for(lock, kStreamPollTime, [&] { return parked_.contains(key); });
    const TlsPtr direct = unpark(key);
    lock.unlock();
    if (direct && confirm(*direct)) return NodeStreamPtr(direct);
    for (TlsPtr& relayed : at_managers) {
      if (!relayed || !relayed->is_readable()) continue;
      // The first message is the manager's, and the second is the peer's answer to the same.
      if (relayed->receive(kStreamHandshakeTime) && relayed->receive(kStreamHandshakeTime)) {
        return NodeStreamPtr(relayed);
      }
      relayed = nullptr;
    }
    if (hub_now() >= deadline) break;
    if (at_managers.empty() || hub_now() < dial_at) continue;
    if (!at_managers[next]) {
      const auto dialed = dial(routes.managers[next], {name, routes.self, peer}, routes, stop);
      if (dialed) at_managers[next] = dialed->stream;
    }
    next = (next + 1) % at_managers.size();
    if (next == 0) dial_at = hub_now() + kStreamDirectTime;
  }
  return unavailable(
      format("node {} did not open its stream, directly or through a manager: run `shoal doctor`",
             routes.peer_name.value_or(peer.str())));
}

}  // namespace shoal::node

// StreamHub opens this node's streams, and relays those of other nodes if this one is a manager
// (docs/protocol/streams.md).
//
// A node that dials sends the stream's name and the node that it wants. Its connection is then
// parked until that node takes it: by accept() if it is this one, and otherwise by dialing here
// too.
//
// Thread rule: as for NodeStreams. take() does not block, and may run on any thread.
#pragma once

#include <condition_variable>
#include <deque>
#include <map>
#include <set>
#include <vector>

#include "base/runtime/crew.h"
#include "base/types/rate_limit.h"
#include "node/streams/tls_stream.h"

namespace shoal::node {

// This node's knowledge of the cluster and of one peer.
struct StreamRoutes {
  NodeId self;
  bool is_manager = false;
  std::optional<std::string> peer_name;  // It is absent if the peer is not in the cluster.
  std::optional<HostPort> direct;        // It is absent if the peer cannot be dialed from here.
  std::vector<HostPort> managers;        // The other managers, the likeliest to answer first.
  std::set<NodeId> manager_ids;
};

class StreamHub final : public NodeStreams {
 public:
  // Anyone who reaches a port can begin a handshake, which costs a thread and about a millisecond.
  static constexpr double kHandshakesPerSecond = 500;
  static constexpr size_t kMaxHandshakes = 128;
  static constexpr size_t kMaxParked = 1024;
  static constexpr size_t kMaxParkedPerNode = 128;
  static constexpr size_t kMaxRelays = 256;
  // The number of threads for dials, beyond those for handshakes and relays.
  static constexpr size_t kDialThreads = 2048;

  // They may block, and are called on any thread except the strand.
  struct Ports {
    std::function<StreamRoutes(const NodeId& peer)> routes;
    std::function<Result<manager::TlsContexts::Connection>(bool is_client)> make_tls;
    // These take the streams with certain names, for which no accept() waits. One that agrees to
    // a stream calls confirm().
    std::map<std::string, std::function<void(const manager::Caller&, NodeStreamPtr)>> servers;
  };

  // `stopping` closes all streams, and ends all waits.
  StreamHub(Ports ports, std::stop_token stopping)
      : ports_(std::move(ports)), stopping_(std::move(stopping)) {}

  // Takes a connection that begins with the first byte of kNodeStreamPreface.
  void take(UniqueFd socket);
  // Waits for the hub's threads. Request `stopping` first.
  void join() { threads_.stop(); }
  // Makes the peer's connect() return.
  static Status confirm(NodeStream& stream);

  NodeId self() override { return ports_.routes({}).self; }
  Result<NodeStreamPtr> connect(const NodeId& peer, const std::string& name, Duration timeout,
                                const std::stop_token& stop) override;
  Result<NodeStreamPtr> accept(const NodeId& peer, const std::string& name, Duration timeout,
                               const std::stop_token& stop) override;

 private:
  using TlsPtr = std::shared_ptr<TlsStream>;
  struct Key {
    std::string name;
    NodeId from;
    NodeId to;
    auto operator<=>(const Key&) const = default;
  };
  struct Race;
  using RacePtr = std::shared_ptr<Race>;

  // Without an address, it dials this node.
  Result<TlsPtr> dial(Race& race, const std::optional<HostPort>& address);
  // Runs one attempt of connect().
  void try_route(Race& race, const std::optional<HostPort>& address);
  Result<NodeStreamPtr> try_routes(const RacePtr& race, Duration head_start,
                                   const std::stop_token& stop);
  // Keeps a connection of accept() parked at one manager, until the race is over.
  void wait_at(Race& race, const HostPort& address);
  void begin_handshake(UniqueFd socket);
  Status serve(const TlsPtr& stream);
  // Returns the other end of the stream instead, if that is parked here.
  TlsPtr park(const Key& key, const TlsPtr& stream);
  // Call it with mutex_ held. It returns null if the connection is missing or has ended.
  TlsPtr unpark(const Key& key);
  void relay(const TlsPtr& one, const TlsPtr& other);

  const Ports ports_;
  const std::stop_token stopping_;
  std::atomic<size_t> relay_threads_ = 0;
  std::mutex mutex_;  // guards the next four members, and the races
  RateLimit handshake_rate_{kHandshakesPerSecond, kHandshakesPerSecond};
  std::deque<TlsPtr> handshakes_;  // the oldest first
  std::map<Key, TlsPtr> parked_;
  std::condition_variable changed_;
  worker::Crew threads_{2 * kMaxHandshakes + 2 * kMaxRelays + kDialThreads};
};

}  // namespace shoal::node

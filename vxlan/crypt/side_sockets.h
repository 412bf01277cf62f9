// SideSockets serves the tunnel's port at a relay's other addresses, such as its public one or one
// of the other family. A peer is answered from the address to which it last sent an authentic
// packet, because its router admits no other.
//
// Thread rule: any thread may call. Only one thread calls receive().
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <vector>

#include "vxlan/crypt/stream.h"
#include "vxlan/crypt/udp.h"

namespace shoal::vxlan {

class SideSockets {
 public:
  // When there are more, the peer that has been silent longest is forgotten.
  static constexpr size_t kMaxPeers = 4096;

  SideSockets();

  // Adds sockets of open_tunnel_port(), and closes those at any address but `wanted`.
  void set(const std::set<Ip>& wanted, std::vector<UniqueFd> added);
  // An authentic packet of `peer` has arrived at `local`, or at the main address if that is empty.
  void prove(const HostPort& peer, const std::optional<Ip>& local, Instant now);
  // Returns nothing for a peer that is served from the main address.
  std::optional<Ip> local_for(const SocketAddress& peer);
  // Returns false if the run was dropped.
  bool send(const Ip& local, SocketAddress to, const DatagramRun& run);

  // It is readable when receive() has work.
  int descriptor() const { return poll_.get(); }
  void receive(ReceiveBatch& batch, const OnDatagram& take);

 private:
  struct Socket {
    explicit Socket(UniqueFd opened) : fd(std::move(opened)), outgoing(fd.get()) {}
    UniqueFd fd;
    SendBatch outgoing;
  };
  struct Peer {
    Ip local;
    Instant heard_at;
  };

  const UniqueFd poll_;
  std::atomic<bool> has_peers_ = false;
  std::mutex mutex_;  // guards the members below
  std::map<Ip, std::shared_ptr<Socket>> sockets_;
  std::map<HostPort, Peer> peers_;
};

}  // namespace shoal::vxlan

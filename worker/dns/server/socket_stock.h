// SocketStock: unbound sockets of another network namespace, for a process that cannot enter it.
//
// shoald opens the sockets on request. A used socket is disconnected and used again, so the stock
// lasts while shoald is down. Disconnecting releases the source port, and the kernel picks a random
// one for the next upstream. The sockets keep the namespace alive until the stock is destroyed.
//
// Thread rule: one thread at a time.
#pragma once

#include <sys/socket.h>

#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "worker/dns/server/netns_sockets.h"

namespace shoal::worker::dns {

// Everywhere, `family` is AF_INET or AF_INET6, and `type` is SOCK_DGRAM or SOCK_STREAM.
class SocketStock {
 public:
  // Requests batch_size() sockets for add(). The request may be lost.
  using Want = std::function<void(int family, int type)>;

  // Connections are rare.
  static constexpr size_t batch_size(int type) { return type == SOCK_DGRAM ? 8 : 2; }

  // With an IPv4 `source`, the sockets send from that address.
  SocketStock(Want want, std::optional<Ip> source) : want_(std::move(want)), source_(source) {}

  // Requests the first sockets of a family, unless they have arrived.
  void prepare(int family);
  // One more caller is waiting for such a socket.
  void note_shortage(int family, int type);
  void add(int family, int type, std::vector<Fd> sockets);

  bool has(int family, int type) const;
  // Returns a non-blocking socket, which is not valid if there is none.
  Fd take(int family, int type);
  void give_back(int family, int type, Fd socket);

 private:
  // Further idle sockets of one kind are closed, so a burst does not hold its descriptors for good.
  static constexpr size_t kMaxIdle = 32;

  struct Shelf {
    std::vector<Fd> sockets;
    size_t shortages = 0;
    bool supplied = false;
  };

  Want want_;
  std::optional<Ip> source_;
  std::map<std::pair<int, int>, Shelf> shelves_;  // by family and type
};

}  // namespace shoal::worker::dns

#include "worker/dns/server/socket_stock.h"

namespace shoal::worker::dns {
namespace {

// Makes a socket as good as new: it has no peer, no port, no pending error and no queued datagram.
bool reset_socket(int fd, int type) {
  const sockaddr nobody{.sa_family = AF_UNSPEC};
  if (connect(fd, &nobody, sizeof nobody) != 0) return false;
  int error = 0;
  socklen_t size = sizeof error;
  if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) return false;
  char byte = 0;
  while (type == SOCK_DGRAM && recv(fd, &byte, 1, MSG_DONTWAIT) >= 0) {
  }
  return true;
}

}  // namespace

void SocketStock::prepare(int family) {
  for (const int type : {SOCK_DGRAM, SOCK_STREAM}) {
    if (!shelves_[{family, type}].supplied) want_(family, type);
  }
}

void SocketStock::note_shortage(int family, int type) {
  if (shelves_[{family, type}].shortages++ % batch_size(type) == 0) want_(family, type);
}

void SocketStock::add(int family, int type, std::vector<Fd> sockets) {
  Shelf& shelf = shelves_[{family, type}];
  shelf.shortages = 0;
  shelf.supplied = true;
  for (Fd& socket : sockets) {
    if (source_ && !bind_source(socket.get(), *source_)) continue;
    if (shelf.sockets.size() < kMaxIdle) shelf.sockets.push_back(std::move(socket));
  }
}

bool SocketStock::has(int family, int type) const {
  const auto shelf = shelves_.find({family, type});
  return shelf != shelves_.end() && !shelf->second.sockets.empty();
}

Fd SocketStock::take(int family, int type) {
  std::vector<Fd>& sockets = shelves_[{family, type}].sockets;
  if (sockets.empty()) return {};
  Fd socket = std::move(sockets.back());
  sockets.pop_back();
  return socket;
}

void SocketStock::give_back(int family, int type, Fd socket) {
  std::vector<Fd>& sockets = shelves_[{family, type}].sockets;
  if (sockets.size() < kMaxIdle && reset_socket(socket.get(), type)) {
    sockets.push_back(std::move(socket));
  }
}

}  // namespace shoal::worker::dns

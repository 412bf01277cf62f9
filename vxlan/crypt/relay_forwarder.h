// RelayForwarder is the part of a lane that forwards other nodes' records (relay_table.h). It has
// no keys and no queue: a record is sent on unchanged as soon as it is read, or it is dropped.
// Only the lane's thread uses it.
#pragma once

#include <map>
#include <utility>

#include "vxlan/crypt/relay_budget.h"
#include "vxlan/crypt/relay_table.h"
#include "vxlan/crypt/session.h"

namespace shoal::vxlan {

class RelayForwarder {
 public:
  // All are the lane's, and outlive this.
  RelayForwarder(int socket, SendBatch& outgoing, TunnelCounters& counters)
      : socket_(socket), outgoing_(outgoing), counters_(counters) {}

  void set_route(const SetRelayRoute& route);
  // `rest` is a tail of the datagram that begins with a record of `session`. If a route matches,
  // this takes all records of that session from its front, and returns their size. Otherwise 0.
  size_t forward(const ReceiveBatch::Datagram& datagram, ByteView rest, uint32_t session);

 private:
  const int socket_;
  SendBatch& outgoing_;
  TunnelCounters& counters_;
  std::map<std::pair<uint32_t, HostPort>, SocketAddress> routes_;
  RelayBudget budget_;
};

}  // namespace shoal::vxlan

// UpstreamClient: the sockets of the forwarder's attempts, in the namespace of the process or in
// another. Each attempt has a connected socket of its own, so the kernel draws a fresh source port
// and lets only the upstream's answers in. In another namespace, an attempt waits while the
// SocketStock is empty.
//
// Thread rule: the strand. No callback runs from inside send() or close().
#pragma once

#include <boost/asio/io_context.hpp>
#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>

#include "worker/dns/policy/forwarder.h"
#include "worker/dns/server/socket_stock.h"

namespace shoal::worker::dns {

class UpstreamClient {
 public:
  using OnAnswer = std::function<void(uint64_t attempt, const HostPort& from, ByteView packet)>;
  using OnFailure = std::function<void(uint64_t attempt)>;

  // `sockets`: of the namespace to ask from; null: the process's.
  UpstreamClient(boost::asio::io_context& context, std::unique_ptr<SocketStock> sockets,
                 OnAnswer on_answer, OnFailure on_failure);
  ~UpstreamClient();

  // Requests the sockets for such an upstream in advance.
  void prepare_for(const Ip& upstream);
  void add_sockets(int family, int type, std::vector<Fd> sockets);
  void send(SendToUpstream request);
  // Its callbacks will not be called any more. Unknown attempts are ignored.
  void close(uint64_t attempt);

 private:
  class Attempt;
  class UdpAttempt;
  class TcpAttempt;

  // Opens `socket` in that namespace.
  template <typename Socket>
  void open(Socket& socket, const typename Socket::protocol_type& protocol,
            boost::system::error_code& error);
  // Closes `socket`, or returns it to the stock.
  template <typename Socket>
  void give_back(Socket& socket, const Ip& upstream, int type);
  bool has_socket_for(const SendToUpstream& request) const;
  void resume_waiting();

  boost::asio::io_context& context_;
  std::unique_ptr<SocketStock> sockets_;
  OnAnswer on_answer_;
  OnFailure on_failure_;
  std::unordered_map<uint64_t, std::shared_ptr<Attempt>> attempts_;
  std::deque<SendToUpstream> waiting_;  // for a socket, oldest first
};

}  // namespace shoal::worker::dns

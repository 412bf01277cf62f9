// TlsStream is the TCP connection under a NodeStream (docs/protocol/streams.md). After a preface in
// the clear and a TLS handshake, each message is its length (4 bytes, big endian) and its bytes.
//
// Thread rule: as for NodeStream. One thread calls connect() and handshake(), before the rest.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>

#include "base/runtime/node_streams.h"
#include "base/runtime/unique_fd.h"
#include "base/types/ip.h"
#include "manager/security/tls_contexts.h"

namespace shoal::node {

// Its first byte begins no other protocol on the cluster port or the gossip port.
inline constexpr std::string_view kNodeStreamPreface = "\x03shoal-stream 1\n";

class TlsStream final : public NodeStream {
 public:
  // `stopping` closes the stream.
  TlsStream(UniqueFd socket, const std::stop_token& stopping);

  Status connect(const HostPort& address, Duration timeout);
  // Returns the node whose certificate the peer has shown.
  Result<manager::Caller> handshake(manager::TlsContexts::Connection tls, Duration timeout);
  // Returns whether the peer has sent something, or the stream has ended.
  bool is_readable();

  Status send(std::string_view message, Timeout timeout) override;
  Result<std::string> receive(Timeout timeout) override;
  void close() override;

 private:
  using Deadline = std::chrono::steady_clock::time_point;

  Error fail(Error error);
  Status await(int16_t event, Deadline deadline);
  Status exchange_preface(bool is_client, Deadline deadline);
  // Repeats a call of OpenSSL until it returns 1.
  Status retry(Deadline deadline, const std::function<int()>& call);
  Status read(char* to, size_t size, Deadline deadline);

  const UniqueFd socket_;  // It does not block.
  std::atomic<bool> closed_ = false;
  std::mutex mutex_;  // guards the calls on tls_
  manager::TlsContexts::Connection tls_;
  const std::stop_callback<std::function<void()>> on_stop_;
};

}  // namespace shoal::node

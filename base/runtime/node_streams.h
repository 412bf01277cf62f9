// A NodeStream carries bulk data between two nodes, on a TCP connection of its own with mutual TLS
// (docs/protocol/streams.md). TCP provides the flow control: send() blocks while the peer does not
// receive, and neither end holds more than one message beyond the kernel's buffers.
//
// Both nodes must be told to open the stream. One calls connect() and the other accept(), in either
// order, with the same name and each other's ID. The data then goes from node to node if the first
// reaches the second, and otherwise through a manager.
//
// A stream has no orderly end, so a protocol sends a last message of its own, such as an empty one.
// The sender of that message should keep the stream until the peer answers or closes it.
//
// Thread rule: any thread except the strand, because the calls block. One thread may send while
// another receives. close() does not block.
#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/types/id.h"
#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal {

class NodeStream {
 public:
  static constexpr size_t kMaxMessage = 2U << 20;
  // The time limit for one whole message. Without one, only a failed connection ends the wait.
  using Timeout = std::optional<Duration>;

  virtual ~NodeStream() = default;

  // Any error closes the stream. It is kDeadlineExceeded after `timeout`, and kUnavailable if the
  // connection has failed, either end has closed it, or the daemon stops.
  virtual Status send(std::string_view message, Timeout timeout) = 0;
  virtual Result<std::string> receive(Timeout timeout) = 0;
  // Makes the calls that wait, and all later ones, fail. The destructor also closes the stream.
  virtual void close() = 0;
};

using NodeStreamPtr = std::shared_ptr<NodeStream>;

class NodeStreams {
 public:
  static constexpr size_t kMaxName = 256;

  virtual ~NodeStreams() = default;

  // Returns an empty ID if this host is in no cluster.
  virtual NodeId self() = 0;
  // Both keep trying for `timeout`, and then fail with kUnavailable and the peer's hostname. `stop`
  // ends only this wait, and not the stream. Each attempt of a transfer should have its own name.
  virtual Result<NodeStreamPtr> connect(const NodeId& peer, const std::string& name,
                                        Duration timeout, const std::stop_token& stop) = 0;
  virtual Result<NodeStreamPtr> accept(const NodeId& peer, const std::string& name,
                                       Duration timeout, const std::stop_token& stop) = 0;
};

}  // namespace shoal

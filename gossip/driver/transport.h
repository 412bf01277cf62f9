// Transport carries gossip's datagrams and exchanges on one local address and port.
//
// Thread rule: the strand owns it, and every callback runs there. None runs after close().
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "base/codec/bytes.h"
#include "base/types/ip.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "gossip/wire/message.h"
#include "gossip/wire/seal.h"

namespace shoal::gossip {

class Transport {
 public:
  // receive() returns at most this many datagrams.
  static constexpr size_t kBatch = 32;
  // This bounds a whole exchange, on both sides.
  static constexpr Duration kExchangeTimeout = std::chrono::seconds(10);

  struct Received {
    HostPort from;
    std::span<uint8_t> packet;  // It is valid until the next receive().
    bool whole = true;          // If false, the datagram was longer than kMaxDatagram.
  };
  struct Sent {
    uint64_t packets = 0;
    uint64_t bytes = 0;
    uint64_t failed = 0;  // The socket was full, or there was no route.
  };
  // The owner serves the exchanges of other nodes through these.
  struct Hooks {
    std::function<DropReason(PacketKind kind, ByteView header)> check_header;
    // Opens a sealed request in place, and returns the sealed answer. An empty result closes the
    // connection without an answer.
    std::function<Bytes(std::span<uint8_t> question)> answer;
    std::function<void(DropReason)> drop;
  };
  using Finish = std::function<void(std::optional<Bytes> sealed_answer)>;
  // `reach` is kAnswers if there is an answer, and otherwise says how far the connection got.
  using FinishProbe = std::function<void(Reach reach, std::optional<Bytes> sealed_answer)>;

  virtual ~Transport() = default;
  // Begins to serve exchanges.
  virtual void start(Hooks hooks) = 0;
  virtual uint16_t port() const = 0;
  // Moves to another address of the same family, and cancels wait(). An error changes nothing.
  virtual Status rebind(const HostPort& at) = 0;
  virtual void close() = 0;

  // Calls `ready` once, when a datagram can be received.
  virtual void wait(std::function<void()> ready) = 0;
  // Fewer than kBatch datagrams mean that no more wait.
  virtual std::span<const Received> receive() = 0;
  // The caller writes a packet into next(), and queues it with add(). flush() sends the queue.
  virtual std::span<uint8_t> next() = 0;
  virtual void add(const HostPort& to, size_t size) = 0;
  virtual void flush() = 0;
  virtual const Sent& sent() const = 0;
  // Returns whether the host has refused a packet for its size since the last call.
  virtual bool take_too_large() = 0;

  // These send a sealed request over a connection of its own, and call `finish` once, later.
  virtual void ask(const HostPort& to, Bytes sealed, Finish finish) = 0;
  virtual void probe(const HostPort& to, Bytes sealed, Duration timeout, FinishProbe finish) = 0;
};

}  // namespace shoal::gossip

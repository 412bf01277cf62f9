// Forwarding: a Forwarder with its sockets and its timer. One asks the host's upstreams for all
// namespaces; a namespace with upstreams of its own has one for itself.
//
// Thread rule: the strand. Make it with std::make_shared.
#pragma once

#include <functional>
#include <memory>

#include "base/runtime/strand.h"
#include "worker/dns/policy/forwarder.h"
#include "worker/dns/server/upstream_client.h"

namespace shoal::worker::dns {

class Forwarding : public std::enable_shared_from_this<Forwarding> {
 public:
  using OnReply = std::function<void(const ReplyToClient&)>;

  enum class Upstream : uint8_t {
    kServers,
    // The resolver of another runtime. Its names change with its containers although their TTL is
    // 600 seconds, so its answers are not cached.
    kRuntime,
  };

  // `sockets`: of the one namespace that is forwarded for; null: of the process's, for all.
  // `on_reply` may hand in the next query, and must not destroy this.
  Forwarding(Strand& strand, const Clock& clock, Rng& rng, ForwarderTotals& totals,
             std::unique_ptr<SocketStock> sockets, OnReply on_reply,
             Upstream upstream = Upstream::kServers);
  ~Forwarding() { timer_->cancel(); }

  void set_upstreams(std::vector<UpstreamAddress> upstreams);
  void add_sockets(int family, int type, std::vector<Fd> sockets) {
    upstreams_.add_sockets(family, type, std::move(sockets));
  }
  void receive(const Client& client, const Query& query);
  void cancel_sandbox(uint64_t sandbox);
  void cancel_connection(uint64_t sandbox, uint64_t connection);

 private:
  // Of the answers for one namespace: some hundreds.
  static constexpr size_t kOwnCacheBytes = 64 << 10;

  void pump();
  void arm_timer();

  const Clock& clock_;
  Forwarder forwarder_;
  UpstreamClient upstreams_;
  OnReply on_reply_;
  std::unique_ptr<Timer> timer_;
  Instant armed_for_ = Instant::max();
  bool pumping_ = false;
};

}  // namespace shoal::worker::dns

#include "worker/dns/server/forwarding.h"

namespace shoal::worker::dns {

Forwarding::Forwarding(Strand& strand, const Clock& clock, Rng& rng, ForwarderTotals& totals,
                       std::unique_ptr<SocketStock> sockets, OnReply on_reply, Upstream upstream)
    : clock_(clock),
      forwarder_(rng, totals,
                 upstream == Upstream::kRuntime ? 0
                 : sockets                      ? kOwnCacheBytes
                                                : Cache::kMaxBytes),
      upstreams_(
          strand.context(), std::move(sockets),
          [this](uint64_t attempt, const HostPort& from, ByteView packet) {
            forwarder_.receive_answer(attempt, from, packet, clock_.now());
            pump();
          },
          [this](uint64_t attempt) {
            forwarder_.receive_failure(attempt, clock_.now());
            pump();
          }),
      on_reply_(std::move(on_reply)),
      timer_(strand.make_timer()) {
  if (upstream == Upstream::kRuntime) forwarder_.set_runtime_upstream();
}

void Forwarding::set_upstreams(std::vector<UpstreamAddress> upstreams) {
  for (const UpstreamAddress& each : upstreams) upstreams_.prepare_for(each.socket.ip);
  forwarder_.set_upstreams(std::move(upstreams));
}

void Forwarding::receive(const Client& client, const Query& query) {
  forwarder_.receive(client, query, clock_.now());
  pump();
}

void Forwarding::cancel_sandbox(uint64_t sandbox) {
  forwarder_.cancel_sandbox(sandbox);
  pump();
}

void Forwarding::cancel_connection(uint64_t sandbox, uint64_t connection) {
  forwarder_.cancel_connection(sandbox, connection);
  pump();
}

// Carries out what the forwarder wants. What that causes (a reply may let a TCP connection hand in
// its next query) is picked up by the same loop, not by recursion.
void Forwarding::pump() {
  if (pumping_) return;
  pumping_ = true;
  for (auto effects = forwarder_.take_effects(); !effects.empty();
       effects = forwarder_.take_effects()) {
    for (ForwarderEffect& effect : effects) {
      if (auto* const send = std::get_if<SendToUpstream>(&effect)) {
        upstreams_.send(std::move(*send));
      } else if (const auto* const close = std::get_if<CloseAttempt>(&effect)) {
        upstreams_.close(close->attempt);
      } else {
        on_reply_(std::get<ReplyToClient>(effect));
      }
    }
  }
  pumping_ = false;
  arm_timer();
}

// Waking too early is harmless, so a timer is moved only when something is due sooner.
void Forwarding::arm_timer() {
  const Instant deadline = forwarder_.next_deadline();
  if (deadline >= armed_for_) return;
  armed_for_ = deadline;
  timer_->wake_at(deadline, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->armed_for_ = Instant::max();
    self->forwarder_.tick(self->clock_.now());
    self->pump();
  });
}

}  // namespace shoal::worker::dns

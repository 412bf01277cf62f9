#include "worker/assembly/manager_search.h"

#include <iterator>
#include <utility>

#include "worker/session/manager_query.h"

namespace shoal::worker {

ManagerSearch::ManagerSearch(const NodeId& self, const crypto::SecretKey& tunnel_secret,
                             const std::map<NodeId, manager::Node>& nodes, Ports ports,
                             std::unique_ptr<Timer> timer, const Clock& clock, Rng& rng)
    : self_(self),
      nodes_(nodes),
      ports_(std::move(ports)),
      timer_(std::move(timer)),
      clock_(clock),
      rng_(rng),
      keys_(self, tunnel_secret) {
  on_session(false);
}

void ManagerSearch::ask_on_return() {
  return_rounds_ = kReturnRounds;
  timer_->wake_at(clock_.now() + kInterval, [this] { ask(); });
}

void ManagerSearch::on_session(bool active) {
  if (std::exchange(searching_, !active) == !active || return_rounds_ > 0) return;
  nonce_.reset();
  keys_.keep_only(nodes_);
  if (active) return timer_->cancel();
  timer_->wake_at(clock_.now() + kPatience, [this] { ask(); });
}

// The nodes take turns from a random one on, so that a whole cluster does not ask the same few.
void ManagerSearch::ask() {
  if (return_rounds_ == 0 && !searching_) return;
  if (return_rounds_ > 0) --return_rounds_;
  timer_->wake_at(clock_.now() + kInterval, [this] { ask(); });
  if (nodes_.empty()) return;
  if (!nonce_) {
    nonce_ = rng_.next();
    last_asked_ = std::next(nodes_.begin(), static_cast<ptrdiff_t>(*nonce_ % nodes_.size()))->first;
  }
  size_t asked = 0;
  for (size_t seen = 0; seen < nodes_.size() && asked < kNodesPerRound; ++seen) {
    const auto next = nodes_.upper_bound(last_asked_);
    const manager::Node& node = (next == nodes_.end() ? nodes_.begin() : next)->second;
    last_asked_ = node.id;
    const dataplane::BeaconKeys::Pair* const keys = keys_.of(node);
    if (keys == nullptr || !node.addresses.gossip) continue;
    ports_.send(*node.addresses.gossip, encode_manager_query({self_, *nonce_}, keys->send));
    ++asked;
  }
}

// The answer goes to the query's source, because the sender may have a new address.
void ManagerSearch::receive(const HostPort& from, ByteView datagram) {
  const std::optional<ManagerQuery> query = parse_manager_query(datagram);
  if (!query) return;
  const auto sender = nodes_.find(query->sender);
  const auto* const keys = sender == nodes_.end() ? nullptr : keys_.of(sender->second);
  if (keys == nullptr || !is_authentic_manager_query(datagram, keys->receive)) return;
  if (query->answer) {
    if (query->nonce == nonce_) ports_.on_answer(*query->answer);
  } else if (auto managers = ports_.own_managers()) {
    ports_.send(from, encode_manager_query({self_, query->nonce, std::move(managers)}, keys->send));
  }
}

}  // namespace shoal::worker

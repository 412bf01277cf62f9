// Worker: who is heard, for the sessions on both of their ends.
#include "worker/overlay/worker.h"

namespace shoal::worker {

std::optional<Instant> Worker::heard(const NodeId& node) const {
  if (node == config_.self) return ports_.clock.now();
  return gossip_ ? gossip_->heard(node) : std::nullopt;
}

std::optional<Instant> Worker::heard(const HostPort& control) const {
  if (!cluster_) return std::nullopt;
  for (const manager::Node& manager : cluster_->managers) {
    if (manager.addresses.control == control) return heard(manager.id);
  }
  return std::nullopt;
}

void Worker::on_marked_datagram(ByteView datagram) {
  if (ports_.on_beacon) ports_.on_beacon(datagram);
}

void Worker::set_kept(const NodeId& node, std::optional<WallTime> until) {
  if (until) {
    kept_[node] = *until;
    review_kept(node);
  } else {
    kept_.erase(node);
    peers_.stop_keeping(node);
  }
  if (!peers_.is_failed(node)) return;
  services_.set_missing(node, !until);
  if (ports_.on_change) ports_.on_change();
}

std::optional<WallTime> Worker::kept_until(const NodeId& node) const {
  const auto kept = kept_.find(node);
  return kept == kept_.end() ? std::nullopt : std::optional(kept->second);
}

void Worker::review_kept(const NodeId& node) {
  std::set<manager::TaskId> backends;
  for (const auto& [id, service] : catalogue_.services()) {
    for (const auto& backend : service->backends) {
      if (backend.node == node) backends.insert(backend.task);
    }
  }
  peers_.keep(node, std::move(backends));
}

void Worker::ping(const std::vector<NodeId>& nodes) {
  if (gossip_) gossip_->ping(nodes);
}

void Worker::send_note(const NodeId& to, Bytes body, bool every_route) {
  if (gossip_) gossip_->send_note(to, std::move(body), every_route);
}

void Worker::on_note(const NodeId& from, const Bytes& body) {
  if (ports_.on_note) ports_.on_note(from, body);
}

}  // namespace shoal::worker

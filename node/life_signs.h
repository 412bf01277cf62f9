// What this node's gossip hears, for its manager. On the strand.
#pragma once

#include "manager/dispatcher/life_signs.h"
#include "worker/overlay/worker.h"

namespace shoal::node {

class GossipSigns final : public manager::LifeSigns {
 public:
  // Null when there is none (any more).
  void set_worker(worker::Worker* worker) { worker_ = worker; }

  std::optional<Instant> heard(const NodeId& node) const override {
    return worker_ != nullptr ? worker_->heard(node) : std::nullopt;
  }
  std::optional<WallTime> kept_until(const NodeId& node) const override {
    return worker_ != nullptr ? worker_->kept_until(node) : std::nullopt;
  }
  void ask(const std::vector<NodeId>& nodes) override {
    if (worker_ != nullptr) worker_->ping(nodes);
  }

 private:
  worker::Worker* worker_ = nullptr;
};

}  // namespace shoal::node

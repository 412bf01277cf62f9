// RuntimeWatch raises a warning while containerd is unreachable on a node that was given tasks. The
// scheduler then prefers other nodes. It looks only after a task has failed, because a host that
// only attaches network namespaces needs no containerd.
//
// Thread rule: the strand owns it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "model/command.h"

namespace shoal::node {

class RuntimeWatch {
 public:
  RuntimeWatch(std::string socket, Strand& strand, Clock& clock)
      : socket_(std::move(socket)), clock_(clock), timer_(strand.make_timer()) {}
  ~RuntimeWatch() { timer_->cancel(); }
  RuntimeWatch(const RuntimeWatch&) = delete;
  RuntimeWatch& operator=(const RuntimeWatch&) = delete;

  void on_reports(const std::vector<manager::TaskReport>& reports);

 private:
  void check();

  const std::string socket_;
  Clock& clock_;
  std::unique_ptr<Timer> timer_;
  health::Source health_;
};

}  // namespace shoal::node

// RuntimeWatch runs manager::RuntimeCheck against containerd's socket, and publishes its warning.
//
// Thread rule: the strand owns it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "manager/liveness/runtime_check.h"

namespace shoal::node {

class RuntimeWatch {
 public:
  RuntimeWatch(const std::string& socket, Strand& strand, Clock& clock);
  ~RuntimeWatch() { timer_->cancel(); }
  RuntimeWatch(const RuntimeWatch&) = delete;
  RuntimeWatch& operator=(const RuntimeWatch&) = delete;

  void on_reports(const std::vector<manager::TaskReport>& reports);

 private:
  void publish();

  manager::RuntimeCheck check_;
  Clock& clock_;
  std::unique_ptr<Timer> timer_;
  health::Source health_;
};

}  // namespace shoal::node

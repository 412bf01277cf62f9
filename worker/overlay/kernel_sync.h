// KernelSync sends the desired state to the data plane. All requests of one turn of the strand
// share one state and one reconcile pass. The strand owns it.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "worker/overlay/worker_context.h"

namespace shoal::worker {

class KernelSync {
 public:
  using Passed = std::function<void(const PassResult&)>;

  // `on_current` is called when the data plane has applied the latest state that `build` returned.
  KernelSync(WorkerContext& context, std::function<WorkerState()> build,
             std::function<void()> on_current)
      : context_(context), build_(std::move(build)), on_current_(std::move(on_current)) {}

  void mark_dirty();
  // Calls `done` after a pass that includes every change made so far.
  void refresh(Passed done);

  // The problems come from the latest pass, which may be one of the data plane's periodic ones.
  void set_problems(std::vector<std::string> problems) { problems_ = std::move(problems); }
  const std::vector<std::string>& problems() const { return problems_; }
  // Counts the packets that encrypted overlays dropped, by reason.
  void set_drops(std::map<std::string, uint64_t> drops) { drops_ = std::move(drops); }
  const std::map<std::string, uint64_t>& drops() const { return drops_; }

 private:
  void send();

  WorkerContext& context_;
  const std::function<WorkerState()> build_;
  const std::function<void()> on_current_;
  bool dirty_ = false;
  uint64_t states_sent_ = 0;
  std::vector<Passed> awaiting_;  // These wait for the next state.
  std::vector<std::string> problems_;
  std::map<std::string, uint64_t> drops_;
};

}  // namespace shoal::worker

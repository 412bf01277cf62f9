#include "worker/overlay/kernel_sync.h"

namespace shoal::worker {

void KernelSync::mark_dirty() {
  if (context_.lifetime.ended() || std::exchange(dirty_, true)) return;
  context_.ports.post(context_.lifetime.guard([this] { send(); }));
}

void KernelSync::refresh(Passed done) {
  awaiting_.push_back(std::move(done));
  mark_dirty();
}

void KernelSync::send() {
  dirty_ = false;
  context_.notify_change();
  WorkerState state = build_();
  auto passed = [this, number = ++states_sent_,
                 awaiting = std::exchange(awaiting_, {})](const PassResult& pass) {
    if (number == states_sent_) on_current_();
    problems_.clear();
    for (const Error& problem : pass.problems) problems_.push_back(problem.message);
    for (const auto& [id, error] : pass.endpoint_errors) {
      if (!pass.gone.contains(id)) problems_.push_back(error.message);
    }
    for (const EndpointId& id : pass.departed) {
      context_.ports.sandboxes.on_unplumbed(Scope::kOverlay, id);
    }
    for (const Passed& done : awaiting) done(pass);
  };
  context_.ports.kernel.set_state(std::move(state), context_.lifetime.guard(std::move(passed)));
}

}  // namespace shoal::worker

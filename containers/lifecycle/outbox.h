// Outbox collects the effects of a container's core (core.h). Each effect follows the publication
// of the state that the core had when it decided on that effect.
#pragma once

#include <utility>
#include <vector>

#include "containers/lifecycle/messages.h"

namespace shoal::worker::lifecycle {

struct Outbox {
  Publish change;  // the state that was published last, and the events since then
  std::vector<Effect> effects;

  void publish(const State& state) {
    if (change.state == state && change.events.empty() && !change.probe && !change.notify) return;
    change.state = state;
    effects.emplace_back(std::exchange(change, {state}));
  }
  void emit(const State& state, Effect effect) {
    publish(state);
    effects.push_back(std::move(effect));
  }
};

}  // namespace shoal::worker::lifecycle

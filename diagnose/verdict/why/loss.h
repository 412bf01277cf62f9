// Judges the loss that the probes of one leg have measured. It does no IO.
#pragma once

#include <optional>

#include "diagnose/verdict/why/verdict.h"

namespace shoal::diagnose::why {

// Returns the hop with the loss and the round-trip time, if they were measured.
std::optional<Hop> loss_hop(const Leg& leg);
// Reports whether the measured loss could have taken every packet of a probe that timed out.
bool loss_explains(const Leg& leg, const agent::ProbeResult& probe);

}  // namespace shoal::diagnose::why

// Derives the labels that allow the recorded flows of one service or container.
//
// The labels allow every flow that passed, with these exceptions, each of which gets a note:
// - A direction that is enforced now is never widened.
// - ICMP and IGMP have no ports, and a rule without a port would open all of them.
// - No rule can name the peer.
#pragma once

#include <span>

#include "diagnose/verdict/flows/flow_book.h"
#include "model/policy/match.h"
#include "proto/flows.pb.h"

namespace shoal::diagnose::flows {

// The services' names also serve as their IDs in `services`. `flows` are those that the subject's
// own labels judge.
diagnose::PolicySuggestion suggest_labels(const agent::FlowSubject& subject,
                                          std::span<const agent::Flow* const> flows,
                                          const policy::ServiceIndex& services);

}  // namespace shoal::diagnose::flows

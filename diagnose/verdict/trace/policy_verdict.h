// Judges one connection by a workload's network policy, for the hop "policy" of `shoal why`.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "model/policy/match.h"
#include "proto/findings.h"

namespace shoal::diagnose {

// A service, or a standalone container if `service` is empty.
struct PolicyParty {
  manager::ServiceId service;
  std::string name;
  std::string stack;
};

// Like policy::find_rule(), but it knows that any rule that names a client also admits its pings.
const policy::PeerRule* find_inbound_rule(std::span<const policy::PeerRule> rules,
                                          const policy::ServiceIndex& services,
                                          const manager::ServiceId& owner,
                                          const policy::Peer& client, policy::Target target);

// Returns the failed hop of a published task on internal networks that has no `out` label.
diagnose::Hop judge_confined_task(const std::string& task, const Ip& destination);

// Each of the following requires that `policy` has the label that it judges. In audit mode the hop
// passes, and says what enforcement would do. The hop names no node.

// `client` is absent if the managers know no endpoint with the sender's address.
diagnose::Hop judge_inbound_policy(const PolicyParty& owner, const policy::Policy& policy,
                                   const policy::ServiceIndex& services,
                                   const std::optional<PolicyParty>& client, policy::Target target);
diagnose::Hop judge_outbound_policy(const PolicyParty& owner, const policy::Policy& policy,
                                    const Ip& destination, policy::Target target,
                                    std::span<const Ip> node_addresses);
// Without `client`, the hop fails only if no client is allowed.
diagnose::Hop judge_published_policy(const PolicyParty& owner, const policy::Policy& policy,
                                     const std::optional<Ip>& client, policy::Target target);

}  // namespace shoal::diagnose

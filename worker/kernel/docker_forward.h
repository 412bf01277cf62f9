// dockerd sets the policy of iptables' FORWARD chain to DROP, which cuts off Shoal's bridges and
// the routing mesh. Once that dockerd has had a shoal network or has been in a Swarm, Shoal exempts
// its own interfaces from the policy. This is the only change that Shoal makes to another firewall.
//
// The chain SHOAL-FORWARD is the target of FORWARD's last rule, so Docker's rules, DOCKER-USER and
// the administrator's rules all decide first. "table inet shoal" still filters what reaches Shoal's
// bridges. Packets to Docker's bridges are left to the policy, which protects their unpublished
// ports. A host that ufw manages is left alone, because the policy there is the administrator's.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

// Returns the input for `iptables-restore --noflush`, or an empty string if nothing must change.
// `listing` is the output of `iptables -S`. Without `links`, the chain is removed.
std::string plan_docker_forward(const std::string& listing, const std::vector<std::string>& links);

// Applies that plan with the host's iptables and ip6tables, in the calling thread's network
// namespace. A file in `run_dir` records that the chain may exist. Without that file and without
// `links`, no program runs.
Status apply_docker_forward(const std::string& run_dir, const std::vector<std::string>& links);

}  // namespace shoal::worker

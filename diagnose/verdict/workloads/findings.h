// Words the faults of applications, for both `doctor` and `why`. It does no IO.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "proto/agent_workloads.pb.h"
#include "proto/common.pb.h"
#include "proto/findings.h"

namespace shoal::diagnose::workloads {

// A node knows no owner for an address whose record gossip has not delivered, but the managers do.
void drop_owned_addresses(std::span<const common::Endpoint> endpoints, agent::Symptoms& symptoms);

// Errors come first.
std::vector<Finding> judge_symptoms(const std::string& host, const agent::Symptoms& symptoms);

// Returns a hop for each address. `nodes` has the answers by hostname.
std::map<std::string, Hop> judge_floating_ips(
    const std::multimap<std::string, agent::ProbeFloatingIpsResponse>& nodes);

}  // namespace shoal::diagnose::workloads

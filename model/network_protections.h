// Finds the options and labels that make a network or an endpoint look protected although they have
// no effect. Docker's client hides the warnings of a new network, so a near miss is refused if it
// asks for a protection that the network lacks. A stored object keeps its meaning, and raises a
// health warning. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

struct MissedProtection {
  std::string key;  // of the option or label
  std::string cause;
  std::string remedy;
};

// The options of a plugin's network are the plugin's, and are not checked.
std::vector<MissedProtection> find_missed_protections(const NetworkSpec& spec);

// Takes the driver options of one attachment to a network, whatever the network's driver.
std::vector<MissedProtection> find_missed_endpoint_protections(const Labels& options);

// Returns kInvalidArgument for a new network. Neither raft's apply nor a restore may call it.
Status check_protections(const NetworkSpec& spec);

// Returns at most three warnings. The last one counts the networks that are left out.
std::vector<HealthWarning> protection_warnings(std::span<const Network* const> networks);

}  // namespace shoal::manager

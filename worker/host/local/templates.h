// Templates: networks of this host that are only the configuration of others, Docker's
// `--config-only`. A template holds no address and is in no kernel, and nobody is on it. What is
// made `--config-from` it has its subnets, options, labels, families and IPAM driver; the driver,
// --internal and --attachable are each network's own, as with Docker.
//
// Pure.
#pragma once

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::worker {

// The template that `spec` asks for: its driver is forgotten, as its options are read by that of
// each network. kInvalidArgument for what is no configuration.
Result<manager::NetworkSpec> as_template(manager::NetworkSpec spec);

// `spec` with what the template says. kInvalidArgument when it says any of that itself.
Result<manager::NetworkSpec> from_template(manager::NetworkSpec spec,
                                           const manager::NetworkSpec& from);

// kInvalidArgument for a template.
Status check_attachable(const manager::NetworkSpec& network);

}  // namespace shoal::worker

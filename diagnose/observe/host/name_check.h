// The check "names" of CheckHost. It reports the DNS names that lead a workload on this host to one
// of several projects or services, none of which is the workload's own project.
#pragma once

#include "diagnose/verdict/host/verdicts.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::diagnose::host_check {

// Must run on the strand.
Outcome check_ambiguous_names(worker::Sandboxes& sandboxes);

}  // namespace shoal::diagnose::host_check

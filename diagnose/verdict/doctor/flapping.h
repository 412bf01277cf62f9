// Names the links that have recently failed several times. It does no IO.
#pragma once

#include <vector>

#include "diagnose/verdict/doctor/verdict.h"

namespace shoal::diagnose::doctor {

// `down` says for each node whether another finding reports it as down.
Findings flapping_findings(const Examination& all, const std::vector<bool>& down);

}  // namespace shoal::diagnose::doctor

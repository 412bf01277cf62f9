// Explains the result of a path check between two nodes. No IO.
#pragma once

#include <optional>
#include <string>

#include "proto/findings.h"
#include "worker/overlay/paths/path_checker.h"

namespace shoal::diagnose {

// `self` is this host's name. A healthy path has no finding.
std::optional<diagnose::Finding> judge_path(const std::string& self,
                                            const worker::PathCheck& check);

}  // namespace shoal::diagnose

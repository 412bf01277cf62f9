// Words the faults of paths, for health warnings and findings. Both ends of a path produce the same
// sentence. Pure.
#pragma once

#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "worker/types/path_status.h"

namespace shoal::worker {

inline constexpr std::string_view kLossRemedy =
    "the cause may be a faulty or congested link, a rate limit or an overloaded host; compare the "
    "errors and drops in `ip -s link` and `tc -s qdisc` on both hosts, and run `mtr` between them";

std::string source_filter_remedy(const std::string& receiver);

// Returns the two hostnames, the sender's first. Without a single direction they are sorted.
std::vector<std::string> path_ends(const std::string& self, const PathStatus& path);
// `path` is faulty, and has its hostname.
HealthWarning path_warning(const std::string& self, const PathStatus& path);
// Returns the warnings for the faulty ones among `paths`. If more than three peers have the same
// fault, they share one warning.
std::vector<HealthWarning> path_warnings(const std::string& self,
                                         const std::vector<PathStatus>& paths);

}  // namespace shoal::worker

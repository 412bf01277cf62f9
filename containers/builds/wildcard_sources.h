// buildah 1.28 takes each name that a wildcard has matched for a pattern again, so it loses files
// such as "[id].js". Such a COPY gets its files from additional build contexts instead.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

// Returns directories whose contents together are what `sources` match in the context, or none if
// buildah needs no help. The matched files are linked into the new directory `gathered`.
Result<std::vector<std::string>> gather_wildcard_sources(const std::string& context,
                                                         const std::vector<std::string>& sources,
                                                         const std::string& gathered);

}  // namespace shoal::worker

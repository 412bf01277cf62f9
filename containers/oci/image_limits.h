// Limits on the documents of images. docs/reference/limits.md lists them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "containers/oci/image_config.h"

namespace shoal::worker {

// skopeo transfers no larger manifest or configuration, so Shoal creates none.
inline constexpr size_t kMaxImageDocumentBytes = 4U << 20;

// Each function fails with kInvalidArgument.
Status check_config_size(size_t bytes);
// Applies the changes of a commit or an import, and stops at the first that exceeds a limit.
Status apply_changes(ImageConfig& config, const std::vector<std::string>& changes);
// Accepts every text that is not a manifest list.
Status check_index_size(std::string_view text);

}  // namespace shoal::worker

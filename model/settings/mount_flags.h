// Parsers for the three flags that describe a mount. The daemon checks paths, volume names, volume
// options and tmpfs flags. A bind source that starts with a dot is relative to the current
// directory.
#pragma once

#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

// --mount type=bind,source=PATH,target=PATH[,readonly]
Result<containers::Mount> parse_mount(const std::string& text);
// --volume [SOURCE:]TARGET[:OPTION,...]
Result<containers::Mount> parse_volume(const std::string& text);
// --tmpfs TARGET[:size=64m,mode=1770,ro,exec]
Result<containers::Mount> parse_tmpfs(const std::string& text);

}  // namespace shoal

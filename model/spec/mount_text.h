// Parsers for the two short forms of a mount, which flags and the Docker API share. mount_rules.h
// checks the paths, the volume name and the tmpfs flags of the result.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

// Parses [SOURCE:]TARGET[:OPTION,...].
Result<containers::Mount> parse_volume_text(const std::string& text);
// `options` is a list such as "size=64m,mode=1770,ro,exec", or empty.
Result<containers::Mount> parse_tmpfs_text(const std::string& target, const std::string& options);

// Parses an octal file mode. Errors name `key`.
Result<uint32_t> parse_tmpfs_mode(const std::string& key, const std::string& value);
// These modes tune file sharing on Docker Desktop. On Linux, every mount is fully consistent.
bool is_consistency(std::string_view mode);

}  // namespace shoal

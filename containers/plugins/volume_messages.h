// The requests and responses of Docker's volume plugin protocol.
// Errors are as in answer.h. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "containers/plugins/call.h"

namespace shoal::worker::plugin {

inline constexpr size_t kMaxListedVolumes = 10'000;
inline constexpr size_t kMaxVolumeList = 4U << 20;  // bytes; 400 for each volume

struct VolumeInfo {
  std::string name;
  std::string mountpoint;  // It may be empty while the volume is not mounted.
  std::string created_at;  // RFC 3339, or empty
  std::string status;      // a JSON object, or empty
};

// `method` is "Get", "Path" or "Remove". With a mount's `id`, it is "Mount" or "Unmount".
Call volume_call(const std::string& plugin, const std::string& method, const std::string& name,
                 const std::string& id = "");
Call create_volume(const std::string& plugin, const std::string& name,
                   const std::map<std::string, std::string>& options);
Call list_volumes(const std::string& plugin);
Call get_volume_capabilities(const std::string& plugin);

// Returns nothing if the response has no volume.
Result<std::optional<VolumeInfo>> parse_volume(std::string_view answer);
Result<std::vector<VolumeInfo>> parse_volumes(std::string_view answer);
// Returns an absolute path.
Result<std::string> parse_mountpoint(std::string_view answer);
// As in Docker, every scope other than "global" is local.
Result<bool> parse_volumes_are_global(std::string_view answer);

}  // namespace shoal::worker::plugin

// How `shoal deploy` marks its builds, whose old results the daemon may remove.
#pragma once

namespace shoal {

// This build argument has the project's name. The daemon removes it from the request, so it changes
// neither the image nor the cache's keys.
inline constexpr char kDeployBuildArgument[] = "SHOAL_DEPLOYED_PROJECT";

}  // namespace shoal

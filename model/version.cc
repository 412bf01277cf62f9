// Alone in its file, so that tests can make a program of the next version of it.
#include "model/cluster_version.h"

namespace shoal::manager {

std::span<const SupportedRelease> supported_releases() {
  static constexpr SupportedRelease kReleases[] = {{ClusterVersion::k0_6, "0.6.0"},
                                                   {ClusterVersion::k0_7, "0.7.0"}};
  return kReleases;
}

}  // namespace shoal::manager

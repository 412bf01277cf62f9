// Takes the place of model/version.cc in a shoald of the next release. That daemon also speaks one
// more version of the gossip protocol.
#include "gossip/wire/guard.h"
#include "model/cluster_version.h"

namespace shoal::manager {

std::span<const SupportedRelease> supported_releases() {
  static constexpr SupportedRelease kReleases[] = {{ClusterVersion::k0_7, "0.7.0"},
                                                   {ClusterVersion{15}, "0.8.0"}};
  return kReleases;
}

}  // namespace shoal::manager

uint8_t shoal::gossip::newest_version() { return kBaseVersion + 1; }

// The versions of the Docker API and of the engine that Shoal presents.
#pragma once

namespace shoal::api::docker {

// The minor numbers of the API versions 1.N that are accepted. The newest is advertised.
inline constexpr int kOldestApiVersion = 24;
inline constexpr int kNewestApiVersion = 49;
// The Docker release that introduced the newest API version. Clients compare the engine's version
// with Docker's releases, and some would refuse Shoal's own number as too old.
inline constexpr char kEngineVersion[] = "28.1.0";

}  // namespace shoal::api::docker

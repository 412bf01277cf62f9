// The versions of the Docker API and of the engine that Shoal presents.
#pragma once

namespace shoal::api::docker {

// The minor numbers of the API versions 1.N that are accepted. The newest is advertised.
inline constexpr int kOldestApiVersion = 24;
inline constexpr int kNewestApiVersion = 49;
// The Docker release that introduced the newest API version. Clients compare the engine's version
// with Docker's releases, and some would refuse Shoal's own number as too old.
inline constexpr char kEngineVersion[] = "28.1.0";

// `shoal compose run` has Compose send this header, which lets it work beside a deployed project.
// Compose before 2.29 cannot add a header. It gets an API version with a leading zero instead.
inline constexpr char kOneOffHeader[] = "X-Shoal-One-Off";

}  // namespace shoal::api::docker

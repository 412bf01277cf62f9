// The daemon's settings for registries, and the rules that apply them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace shoal::worker {

inline constexpr char kDockerHub[] = "docker.io";

struct RegistrySettings {
  // Each is HOST[:PORT] or a subnet. These registries may use plain HTTP or any certificate.
  std::vector<std::string> insecure_registries;
  // URLs that are tried in order before Docker Hub. As in Docker, no other registry is mirrored.
  std::vector<std::string> registry_mirrors;
};

// Reduces a server as people write it ("https://index.docker.io/v1/") to HOST[:PORT]
// ("docker.io"). An empty server means Docker Hub.
std::string registry_host(std::string_view server);

// Returns whether the registry at HOST[:PORT] is on this host or is listed as insecure. For
// subnets, see insecure_subnets.h.
bool is_insecure_registry(const RegistrySettings& settings, const std::string& host);

// Returns the mirrors in the format of containers-registries.conf(5).
std::string mirrors_conf(const RegistrySettings& settings);

}  // namespace shoal::worker

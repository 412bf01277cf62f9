#include "containers/images/registry_settings.h"

#include <algorithm>

#include "base/types/ip.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

std::string_view without_scheme(std::string_view url) {
  const size_t end = url.find("://");
  return end == url.npos ? url : url.substr(end + 3);
}

}  // namespace

std::string registry_host(std::string_view server) {
  std::string_view host = without_scheme(server);
  host = host.substr(0, host.find('/'));
  const bool hub = host.empty() || host == "index.docker.io" || host == "registry-1.docker.io";
  return hub ? kDockerHub : std::string(host);
}

bool is_insecure_registry(const RegistrySettings& settings, const std::string& host) {
  if (is_of_local_registry(host)) return true;
  return std::ranges::any_of(settings.insecure_registries, [&](const std::string& entry) {
    return !entry.empty() && !Prefix::parse(entry) && registry_host(entry) == host;
  });
}

std::string mirrors_conf(const RegistrySettings& settings) {
  std::string conf = "[[registry]]\nlocation = \"docker.io\"\n";
  for (const std::string& url : settings.registry_mirrors) {
    std::string_view location = without_scheme(url);
    while (location.ends_with('/')) location.remove_suffix(1);
    const bool insecure =
        url.starts_with("http://") || is_insecure_registry(settings, registry_host(url));
    conf += "[[registry.mirror]]\nlocation = \"";
    conf += location;
    conf += insecure ? "\"\ninsecure = true\n" : "\"\n";
  }
  return conf;
}

}  // namespace shoal::worker

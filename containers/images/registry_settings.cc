#include "containers/images/registry_settings.h"

#include <netdb.h>

#include <algorithm>
#include <array>

#include "base/types/ip.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

std::string_view without_scheme(std::string_view url) {
  const size_t end = url.find("://");
  return end == url.npos ? url : url.substr(end + 3);
}

std::vector<Ip> addresses_of_registry(const std::string& host) {
  const std::string name =
      host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'));
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(name.c_str(), nullptr, &hints, &found) != 0) return {};
  std::vector<Ip> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), text.size(), nullptr, 0,
                NI_NUMERICHOST);
    if (const auto address = Ip::parse(text.data())) addresses.push_back(*address);
  }
  freeaddrinfo(found);
  return addresses;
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
  std::vector<Prefix> subnets;
  for (const std::string& entry : settings.insecure_registries) {
    if (const auto subnet = Prefix::parse(entry)) {
      subnets.push_back(*subnet);
    } else if (!entry.empty() && registry_host(entry) == host) {
      return true;
    }
  }
  if (subnets.empty()) return false;
  return std::ranges::any_of(addresses_of_registry(host), [&](const Ip& address) {
    return std::ranges::any_of(subnets, [&](const Prefix& each) { return each.contains(address); });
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

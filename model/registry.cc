#include "model/registry.h"

#include <algorithm>
#include <set>

namespace shoal::manager {

std::string server_registry(std::string_view server) {
  std::string host(server);
  for (char& c : host) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  for (const std::string_view scheme : {"https://", "http://"}) {
    if (host.starts_with(scheme)) host.erase(0, scheme.size());
  }
  host.resize(std::min(host.size(), host.find('/')));
  const bool hub = server.empty() || host == "index.docker.io" || host == "registry-1.docker.io";
  return hub ? std::string(kDockerHub) : host;
}

std::string image_registry(std::string_view image) {
  const size_t slash = image.find('/');
  const std::string_view first = image.substr(0, slash);
  const bool is_host = first == "localhost" || first.find_first_of(".:") != std::string_view::npos;
  return server_registry(slash != std::string_view::npos && is_host ? first : "");
}

std::string pinned_image(const std::string& image, const std::string& digest) {
  if (digest.empty() || image.find('@') != std::string::npos) return image;
  return image + "@" + digest;
}

std::string image_to_run(const TaskSpec& task) {
  return task.image_id.empty() ? pinned_image(task.image, task.image_digest) : task.image_id;
}

std::optional<RegistryCredentials> credentials_for(const Service& service, std::string_view image) {
  const auto& all = service.registry_credentials;
  if (all.empty()) return std::nullopt;
  const auto found = std::ranges::find(all, image_registry(image), &RegistryCredentials::registry);
  return found == all.end() ? std::nullopt : std::optional(*found);
}

void update_credentials(Service& service, const std::optional<RegistryCredentials>& added) {
  auto& all = service.registry_credentials;
  if (added) {
    const auto old = std::ranges::find(all, added->registry, &RegistryCredentials::registry);
    (old == all.end() ? all.emplace_back() : *old) = *added;
  }
  if (all.empty()) return;
  std::set<std::string> needed = {image_registry(service.spec.task.image)};
  if (service.previous) needed.insert(image_registry(service.previous->task.image));
  if (service.earlier) needed.insert(image_registry(service.earlier->task.image));
  for (const auto& [revision, task] : service.former) needed.insert(image_registry(task.image));
  std::erase_if(all, [&](const auto& each) { return !needed.contains(each.registry); });
}

}  // namespace shoal::manager

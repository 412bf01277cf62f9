#include "cli/deploy/plan/proxies.h"

#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::cli::deploy {
namespace {

// Returns the command, the variables and the files in lower case, without comments, spaces and
// quotes. The files of a bound directory are unknown.
std::string configuration_of(const Value& spec, const Stack& stack) {
  std::vector<std::string> lines;
  for (const char* key : {"Command", "Args", "Env"}) {
    migrate::append(lines, texts_at(at(spec, kContainerPath), key));
  }
  for (const auto& [name, file] : stack.files) {
    if (find_item(items_at(spec, name.first->uses), name.first->name_key, name.second) != nullptr) {
      for (const std::string_view line : split(file.data, '\n')) lines.emplace_back(line);
    }
  }
  std::string text;
  for (const std::string& line : lines) text += line.substr(0, line.find('#')) + "\n";
  std::erase_if(text, [](char c) { return c == ' ' || c == '"' || c == '\''; });
  return to_lowercase(text);
}

// Traefik 3 has a provider named swarm, and Traefik 2 has the option swarmMode.
bool enables_provider(const std::string& configuration, const std::string& provider) {
  const auto has = [&](const std::string& text) {
    return configuration.find(text) != std::string::npos;
  };
  const std::vector<std::string> spellings = {"providers." + provider, "providers_" + provider,
                                              "\n" + provider + ":",   "{" + provider + ":",
                                              "," + provider + ":",    provider + "mode"};
  return std::ranges::any_of(spellings, [&](const std::string& each) {
    return has(each) && !has(each + "=false") && !has(each + ":false");
  });
}

bool mounts_docker_socket(const Value& spec) {
  return std::ranges::any_of(items_at(spec, kMountsPath), [](const Value& mount) {
    const std::string source = text_at(mount, "Source");
    return source.ends_with("/docker.sock") || source.ends_with("/docker-readonly.sock");
  });
}

bool runs_traefik(const Value& spec) {
  std::string image = entry_at(spec, "Labels", kImageLabel);
  if (image.empty()) image = text_at(spec, kImagePath);
  return image.find("traefik", image.rfind('/') + 1) != std::string::npos;
}

}  // namespace

bool is_routed_by_traefik(const Value& spec) {
  const auto configures = [](const auto& label) { return label.first.starts_with("traefik."); };
  return std::ranges::any_of(members_at(spec, "Labels"), configures) &&
         entry_at(spec, "Labels", "traefik.enable") != "false";
}

void warn_of_local_discovery(Stack& stack, const Facts& facts) {
  constexpr char kRemedy[] =
      "Traefik finds the labels of a deployed project only with its provider swarm; replace "
      "providers.docker with providers.swarm in its settings, and give each routed service the "
      "label traefik.http.services.NAME.loadbalancer.server.port";
  bool has_traefik = std::ranges::any_of(
      facts.services, [](const auto& each) { return runs_traefik(each.second.spec()); });
  std::vector<std::string> routed;
  for (const Service& service : stack.services) {
    const Value& spec = service.spec;
    const std::string configuration = configuration_of(spec, stack);
    const bool has_socket = mounts_docker_socket(spec);
    const bool is_traefik =
        runs_traefik(spec) || configuration.find("--providers.") != std::string::npos;
    has_traefik = has_traefik || is_traefik;
    if (is_routed_by_traefik(spec)) routed.push_back(service.key);
    if (enables_provider(configuration, "swarm")) continue;
    if (is_traefik && (has_socket || enables_provider(configuration, "docker"))) {
      stack.warnings.insert(service.key + ": " + kRemedy);
    } else if (has_socket && facts.nodes.size() > 1 && at(spec, "Mode.Global").is_null()) {
      stack.warnings.insert(service.key +
                            ": the Docker socket lists only the containers of one node; if this "
                            "service looks for containers there, let it use the services' names "
                            "instead, or keep them all on one manager with deploy.placement");
    }
  }
  if (has_traefik || routed.empty()) return;
  stack.warnings.insert(format("{}: no service of the cluster runs a Traefik image, and {}",
                               shortened(routed), kRemedy));
}

}  // namespace shoal::cli::deploy

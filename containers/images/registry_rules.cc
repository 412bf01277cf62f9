#include "containers/images/registry_rules.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <sstream>
#include <vector>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/runtime/files.h"
#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

// Returns the first of the variables that is set and not empty.
std::string first_variable(std::initializer_list<const char*> names, const char* otherwise = "") {
  for (const char* name : names) {
    if (const char* value = std::getenv(name); value != nullptr && *value != 0) return value;
  }
  return otherwise;
}

std::string users_containers_directory() {
  return first_variable({"HOME"}, "/root") + "/.config/containers";
}

std::string text_or_nothing(const std::string& path) {
  Result<std::string> text = read_file(path);
  return text ? std::move(*text) : std::string();
}

std::vector<std::string> files_ending_in(const std::string& directory, const char* extension) {
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end;
       each.increment(error)) {
    if (each->path().extension() == extension) paths.push_back(each->path());
  }
  return paths;
}

std::vector<std::string> registries_conf_paths() {
  std::vector<std::string> paths = {first_variable({"CONTAINERS_REGISTRIES_CONF"}),
                                    first_variable({"REGISTRIES_CONFIG_PATH"})};
  for (const std::string& base : {users_containers_directory(), std::string("/etc/containers")}) {
    paths.push_back(base + "/registries.conf");
    for (const auto& path : files_ending_in(base + "/registries.conf.d", ".conf")) {
      paths.push_back(path);
    }
  }
  return paths;
}

const boost::json::value* rule_member(const boost::json::value* object, std::string_view name) {
  if (object == nullptr || !object->is_object()) return nullptr;
  return find_json(object->get_object(), name);
}

// The most specific scope comes first.
std::vector<std::string> policy_scopes(const ImageReference& image) {
  std::vector<std::string> scopes = {image.repository +
                                     (image.digest.empty() ? ":" + image.tag : "@" + image.digest)};
  const std::string& name = image.repository;
  for (size_t end = name.size(); end != name.npos; end = name.rfind('/', end - 1)) {
    scopes.push_back(name.substr(0, end));
  }
  const std::string host = image.registry.substr(0, image.registry.find(':'));
  for (size_t dot = host.find('.'); dot != host.npos; dot = host.find('.', dot + 1)) {
    scopes.push_back("*" + host.substr(dot));
  }
  scopes.emplace_back();
  return scopes;
}

// Returns the host without brackets, and the port or an empty string.
std::pair<std::string, std::string> split_authority(const std::string& text) {
  const size_t colon = text.rfind(':');
  const bool has_port = colon != text.npos && !text.ends_with(']') && !Ip::parse(text);
  std::string host = has_port ? text.substr(0, colon) : text;
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  return {host, has_port ? text.substr(colon + 1) : ""};
}

bool matches_no_proxy(const std::string& entry, const std::string& host, const std::string& port) {
  if (entry == "*") return true;
  const Result<Ip> address = Ip::parse(host);
  if (entry.find('/') != entry.npos) {
    const Result<Prefix> subnet = Prefix::parse(entry);
    return subnet && address && subnet->contains(*address);
  }
  auto [name, only_port] = split_authority(entry);
  if (name.empty() || (!only_port.empty() && only_port != port)) return false;
  if (const Result<Ip> listed = Ip::parse(name)) return address && *address == *listed;
  if (name.starts_with("*.")) name.erase(0, 1);
  if (equal_ignoring_case(host, name)) return true;
  if (!name.starts_with('.')) name.insert(0, ".");
  return host.size() > name.size() &&
         equal_ignoring_case(host.substr(host.size() - name.size()), name);
}

}  // namespace

bool accepts_unsigned(std::string_view policy, const ImageReference& image) {
  const auto parsed = parse_json(policy);
  const boost::json::value* const root = parsed ? &*parsed : nullptr;
  const boost::json::value* const scopes = rule_member(rule_member(root, "transports"), "docker");
  const boost::json::value* rules = nullptr;
  for (const std::string& scope : policy_scopes(image)) {
    if (rules == nullptr) rules = rule_member(scopes, scope);
  }
  if (rules == nullptr) rules = rule_member(root, "default");
  if (rules == nullptr || !rules->is_array() || rules->get_array().empty()) return false;
  return std::ranges::all_of(rules->get_array(), [](const boost::json::value& rule) {
    const boost::json::value* const type = rule_member(&rule, "type");
    return type != nullptr && type->is_string() && type->get_string() == "insecureAcceptAnything";
  });
}

// A false positive only costs requests, so the text is searched and not parsed.
bool may_configure_registry(std::string_view conf, const std::string& host) {
  const std::string name = split_authority(host).first;
  bool in_aliases = false;
  for (const std::string_view untrimmed : split_words(conf, "\n")) {
    const std::string_view line = trim(untrimmed);
    if (line.starts_with('[')) in_aliases = line.starts_with("[aliases]");
    if (in_aliases || line.starts_with('#') || line.starts_with("unqualified-search")) continue;
    if (line.find(name) != line.npos || line.find("*.") != line.npos ||
        line.starts_with("credential-helpers")) {
      return true;
    }
  }
  return false;
}

bool host_configures_registry(const std::string& host) {
  return std::ranges::any_of(registries_conf_paths(), [&host](const std::string& path) {
    return may_configure_registry(text_or_nothing(path), host);
  });
}

// A false positive would expose a login, so only the plain spelling counts.
bool declares_insecure(std::string_view conf, const std::string& host) {
  std::string text(conf);
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r'; });
  std::ranges::replace(text, '\'', '"');
  text = "\n" + text;
  const std::string location = "\nlocation=\"" + host + "\"";
  bool found = false;
  for (size_t at = 0; (at = text.find("\n[[registry]]", at)) != text.npos; ++at) {
    const std::string table = text.substr(at, text.find("\n[", at + 1) - at);
    if (table.find(location) == table.npos) continue;
    if (table.find("\ninsecure=true") == table.npos) return false;
    found = true;
  }
  return found;
}

bool host_declares_insecure(const std::string& host) {
  std::string all;
  for (const std::string& path : registries_conf_paths()) all += text_or_nothing(path) + "\n";
  return declares_insecure(all, host);
}

// Each table is judged by itself, together with the tables of its mirrors.
bool may_reroute_registry(std::string_view conf, const std::string& host) {
  std::string table;
  const auto reroutes = [&] {
    const auto has = [&](const char* word) { return table.find(word) != table.npos; };
    return (has("block") || has("mirror") || has("prefix")) && may_configure_registry(table, host);
  };
  for (const std::string_view untrimmed : split_words(conf, "\n")) {
    const std::string_view line = trim(untrimmed);
    if (line.starts_with('[') && line.find("mirror") == line.npos) {
      if (reroutes()) return true;
      table.clear();
    }
    if (!line.starts_with('#')) table.append(line).append("\n");
  }
  return reroutes();
}

bool host_reroutes_registry(const std::string& host) {
  return std::ranges::any_of(registries_conf_paths(), [&host](const std::string& path) {
    return may_reroute_registry(text_or_nothing(path), host);
  });
}

namespace {

std::vector<std::string> auth_file_paths() {
  const std::string home = first_variable({"HOME"}, "/root");
  return {
      first_variable({"REGISTRY_AUTH_FILE"}),
      first_variable({"XDG_RUNTIME_DIR"}, "/run/user/0") + "/containers/auth.json",
      first_variable({"XDG_CONFIG_HOME"}, (home + "/.config").c_str()) + "/containers/auth.json",
      first_variable({"DOCKER_CONFIG"}, (home + "/.docker").c_str()) + "/config.json",
      "/run/containers/0/auth.json",
      home + "/.dockercfg"};
}

}  // namespace

bool host_has_login(const std::string& host) {
  return std::ranges::any_of(auth_file_paths(), [&host](const std::string& path) {
    return text_or_nothing(path).find(host) != std::string::npos;
  });
}

// The longest key that is the repository, one of its namespaces or its registry applies.
std::string login_in_auth_file(std::string_view text, const std::string& repository) {
  const Result<boost::json::value> file = parse_json(text);
  const auto member = [](const boost::json::value* of, const std::string& name) {
    return of != nullptr && of->is_object() ? find_json(of->get_object(), name) : nullptr;
  };
  const std::string host = repository.substr(0, repository.find('/'));
  if (!file || member(member(&*file, "credHelpers"), host) != nullptr) return "";
  std::vector<std::string> keys{repository};
  while (keys.back() != host) keys.push_back(keys.back().substr(0, keys.back().rfind('/')));
  keys.insert(keys.end(), {"https://" + host, "http://" + host});
  for (const std::string& key : keys) {
    const boost::json::value* const login = member(member(member(&*file, "auths"), key), "auth");
    if (login == nullptr || !login->is_string()) continue;
    const auto decoded = decode_base64(std::string(login->get_string()));
    return decoded.value_or("");
  }
  return "";
}

std::string host_login(const std::string& repository) {
  const std::string host = repository.substr(0, repository.find('/'));
  for (const std::string& path : auth_file_paths()) {
    const std::string text = text_or_nothing(path);
    if (text.find(host) != text.npos) return login_in_auth_file(text, repository);
  }
  return "";
}

std::vector<std::string> helpers_in_registries_conf(std::string_view conf) {
  std::string list;
  for (const std::string_view untrimmed : split_words(conf, "\n")) {
    if (list.contains(']')) break;
    const std::string_view line = trim(untrimmed);
    if (!list.empty() || line.starts_with("credential-helpers")) {
      list += line.substr(0, line.find('#'));
    }
  }
  std::ranges::replace(list, '\'', '"');
  std::vector<std::string_view> parts = split(list, '"');
  if (parts.back().empty()) parts.pop_back();
  std::vector<std::string> names;
  for (size_t i = 1; i < parts.size(); i += 2) names.emplace_back(parts[i]);
  return names;
}

std::vector<std::string> host_credential_helpers(const std::string& repository) {
  constexpr std::string_view kAuthFiles = "containers-auth.json";  // stands for the files
  std::vector<std::string> sources;
  for (const std::string& path : registries_conf_paths()) {
    std::ranges::move(helpers_in_registries_conf(text_or_nothing(path)),
                      std::back_inserter(sources));
  }
  if (sources.empty()) sources.emplace_back(kAuthFiles);
  const std::string host = repository.substr(0, repository.find('/'));
  std::vector<std::string> helpers;
  for (const std::string& source : sources) {
    if (source != kAuthFiles) {
      helpers.push_back(source);
      continue;
    }
    for (const std::string& path : auth_file_paths()) {
      const std::string text = text_or_nothing(path);
      if (!login_in_auth_file(text, repository).empty()) return helpers;
      const Result<boost::json::value> file = parse_json(text);
      const auto* const name =
          rule_member(rule_member(file ? &*file : nullptr, "credHelpers"), host);
      if (name != nullptr && name->is_string()) helpers.emplace_back(name->get_string());
    }
  }
  return helpers;
}

RegistryCertificates host_certificates(const std::string& host) {
  RegistryCertificates found;
  for (const std::string& base :
       {users_containers_directory(), std::string("/etc/containers"), std::string("/etc/docker")}) {
    const std::string directory = std::filesystem::path(base) / "certs.d" / host;
    if (std::error_code error; !std::filesystem::exists(directory, error)) continue;
    for (const std::string& path : files_ending_in(directory, ".crt")) {
      found.authorities += text_or_nothing(path) + "\n";
    }
    if (!found.authorities.empty()) {
      found.authorities += text_or_nothing("/etc/ssl/certs/ca-certificates.crt");
    }
    if (const auto clients = files_ending_in(directory, ".cert"); !clients.empty()) {
      found.client_certificate_path = clients.front();
      found.client_key_path = std::filesystem::path(clients.front()).replace_extension(".key");
    }
    break;
  }
  return found;
}

bool bypasses_proxy(std::string_view no_proxy, const std::string& authority, bool https) {
  auto [host, port] = split_authority(authority);
  if (port.empty()) port = https ? "443" : "80";
  std::istringstream entries("localhost,127.0.0.0/8,::1," + std::string(no_proxy));
  for (std::string entry; std::getline(entries >> std::ws, entry, ',');) {
    entry.erase(entry.find_last_not_of(' ') + 1);
    if (matches_no_proxy(entry, host, port)) return true;
  }
  return false;
}

std::string host_proxy(const std::string& authority, bool https) {
  if (bypasses_proxy(first_variable({"NO_PROXY", "no_proxy"}), authority, https)) return "";
  return https ? first_variable({"HTTPS_PROXY", "https_proxy"})
               : first_variable({"HTTP_PROXY", "http_proxy"});
}

}  // namespace shoal::worker

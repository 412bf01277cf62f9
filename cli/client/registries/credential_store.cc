#include "cli/client/registries/credential_store.h"

#include <boost/json/serialize.hpp>
#include <vector>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "cli/client/registries/credential_helper.h"
#include "cli/client/registries/docker_config.h"
#include "model/registry.h"

namespace shoal::cli {
namespace {

namespace json = boost::json;
using manager::RegistryCredentials;
using Login = std::optional<RegistryCredentials>;

// A helper returns an identity token as the secret of this user.
constexpr char kTokenUser[] = "<token>";

// Docker files its Hub under a historical URL.
std::string config_key(const std::string& registry) {
  return registry == manager::kDockerHub ? "https://index.docker.io/v1/" : registry;
}

std::string string_member(const json::object& object, std::string_view name) {
  const json::value* value = find_json(object, name);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

const json::object& object_member(const json::object& object, std::string_view name) {
  static const json::object kEmpty;
  const json::value* value = find_json(object, name);
  return value != nullptr && value->is_object() ? value->get_object() : kEmpty;
}

// Returns the keys that spell `registry` in any way, with Docker's own spelling first.
std::vector<std::string> keys_of_registry(const json::object& table, const std::string& registry) {
  std::vector<std::string> keys;
  for (const auto& member : table) {
    const std::string key(member.key());
    if (key.empty() || manager::server_registry(key) != registry) continue;
    keys.insert(key == config_key(registry) ? keys.begin() : keys.end(), key);
  }
  return keys;
}

// An empty name means that the credentials are in the file.
std::string helper_of(const json::object& config, const std::string& registry) {
  const json::object& helpers = object_member(config, "credHelpers");
  const auto keys = keys_of_registry(helpers, registry);
  return keys.empty() ? string_member(config, "credsStore") : string_member(helpers, keys.front());
}

std::optional<std::string> decode_base64(std::string_view text) {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string out;
  uint32_t bits = 0;
  uint32_t count = 0;
  for (const char c : text.substr(0, text.find_last_not_of("=\r\n") + 1)) {
    if (c == '\r' || c == '\n') continue;
    const size_t digit = kDigits.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    bits = bits << 6U | static_cast<uint32_t>(digit);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    out += static_cast<char>(bits >> count);
  }
  return out;
}

Result<Login> login_in_entry(const json::object& entry, const std::string& registry) {
  RegistryCredentials login{registry, string_member(entry, "username"),
                            string_member(entry, "password"),
                            string_member(entry, "identitytoken")};
  if (const std::string auth = string_member(entry, "auth"); !auth.empty()) {
    const std::string pair = decode_base64(auth).value_or("");
    const size_t colon = pair.find(':');
    if (colon == std::string::npos) {
      return invalid_argument("the \"auth\" value for " + registry +
                              " is not USER:PASSWORD in base64: log in again");
    }
    login.username = pair.substr(0, colon);
    login.password = pair.substr(colon + 1);
  }
  if (login.username.empty() && login.identity_token.empty()) return Login();
  SHOAL_TRY(check_credentials_text(login));
  return Login(std::move(login));
}

Result<Login> login_in_helper(const std::string& helper, const std::string& registry) {
  const auto output = run_credential_helper(helper, "get", config_key(registry));
  if (!output && output.error().code == ErrorClass::kNotFound) return Login();
  if (!output) return output.error();
  const auto parsed = parse_json(*output);
  if (!parsed || !parsed->is_object()) {
    return internal_error("credential helper docker-credential-" + helper +
                          " did not print a JSON object");
  }
  const std::string user = string_member(parsed->get_object(), "Username");
  const std::string secret = string_member(parsed->get_object(), "Secret");
  if (secret.empty()) return Login();
  if (user == kTokenUser) return Login({registry, "", "", secret});
  return Login({registry, user, secret, ""});
}

Status store_in_helper(const std::string& helper, const RegistryCredentials& login) {
  const bool token = !login.identity_token.empty();
  json::object input;
  input["ServerURL"] = config_key(login.registry);
  input["Username"] = token ? kTokenUser : login.username;
  input["Secret"] = token ? login.identity_token : login.password;
  SHOAL_TRY(run_credential_helper(helper, "store", json::serialize(input)));
  return ok_status();
}

void erase_entries(json::object& config, const std::string& registry) {
  for (const std::string& key : keys_of_registry(object_member(config, "auths"), registry)) {
    config["auths"].get_object().erase(key);
  }
}

}  // namespace

Status check_credentials_text(const RegistryCredentials& credentials) {
  // The JSON parser accepts only UTF-8.
  const std::string text = credentials.username + ":" + credentials.password;
  if (parse_json(json::serialize(json::string_view(text)))) return ok_status();
  return invalid_argument("the username or password for " + credentials.registry +
                          " is not valid UTF-8");
}

Result<Login> CredentialStore::find(const std::string& registry) const {
  const json::object config = SHOAL_TRY(read_docker_config(path_));
  const std::string helper = helper_of(config, registry);
  if (!helper.empty()) return login_in_helper(helper, registry);
  const json::object& auths = object_member(config, "auths");
  for (const std::string& key : keys_of_registry(auths, registry)) {
    auto login = login_in_entry(object_member(auths, key), registry);
    if (!login) return login.error().wrap(path_);
    if (*login) return login;
  }
  return Login();
}

Result<CredentialStore::Place> CredentialStore::store(
    const RegistryCredentials& credentials) const {
  const std::string& registry = credentials.registry;
  Place place = Place::kFile;
  SHOAL_TRY(edit_docker_config(path_, [&](json::object& config) -> Status {
    json::value& auths = config["auths"];
    if (auths.is_null()) auths.emplace_object();
    if (!auths.is_object()) {
      return invalid_argument("\"auths\" in " + path_ + " is not an object: correct the file");
    }
    json::object entry = object_member(auths.get_object(), config_key(registry));
    for (const char* old : {"auth", "username", "password", "identitytoken", "registrytoken"}) {
      entry.erase(old);
    }
    if (const std::string helper = helper_of(config, registry); !helper.empty()) {
      SHOAL_TRY(store_in_helper(helper, credentials));
      place = Place::kHelper;
    } else {
      entry["auth"] = to_base64(as_bytes(credentials.username + ":" + credentials.password));
      if (!credentials.identity_token.empty()) entry["identitytoken"] = credentials.identity_token;
    }
    auths.get_object()[config_key(registry)] = std::move(entry);
    return ok_status();
  }));
  return place;
}

Result<bool> CredentialStore::erase(const std::string& registry) const {
  const json::object config = SHOAL_TRY(read_docker_config(path_));
  const std::string helper = helper_of(config, registry);
  const bool in_helper = !helper.empty() && SHOAL_TRY(login_in_helper(helper, registry));
  if (in_helper) SHOAL_TRY(run_credential_helper(helper, "erase", config_key(registry)));
  if (keys_of_registry(object_member(config, "auths"), registry).empty()) return in_helper;
  SHOAL_TRY(edit_docker_config(path_, [&registry](json::object& current) {
    erase_entries(current, registry);
    return ok_status();
  }));
  return true;
}

}  // namespace shoal::cli

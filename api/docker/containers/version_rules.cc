#include "api/docker/containers/version_rules.h"

#include <algorithm>
#include <map>

#include "api/view/values.h"
#include "base/codec/text.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/settings/container_json.h"
#include "model/settings/spec_schema.h"

namespace shoal::api::docker {
namespace {

constexpr int kSubpathVersion = 45;
constexpr int kOwnAliasesVersion = 45;
constexpr int kListedAnnotationsVersion = 46;
constexpr int kNoSysctlMigrationVersion = 48;
constexpr int kVolumeDriverWarningVersion = 48;
constexpr char kEndpointSysctls[] = "com.docker.network.endpoint.sysctls";

std::string quoted_text(const std::string& text) { return "\"" + excerpt(text) + "\""; }

// The runtime sets a container's sysctls before its interfaces exist. Older clients can still name
// eth0, whose sysctls become an option of the first endpoint.
Status migrate_interface_sysctls(int api_version, containers::ContainerSpec& spec,
                                 std::vector<std::string>& warnings) {
  if (!spec.network_mode().empty()) return ok_status();
  const std::map<std::string, std::string> sorted(spec.sysctls().begin(), spec.sysctls().end());
  for (const auto& [key, value] : sorted) {
    const std::vector<std::string_view> parts = split(key, '.');
    if (parts.size() != 5 || parts[0] != "net" || !parts[3].starts_with("eth")) continue;
    const std::string moved = format("net.{}.{}.IFNAME.{}={}", parts[1], parts[2], parts[4], value);
    if (api_version >= kNoSysctlMigrationVersion || parts[3] != "eth0") {
      return invalid_argument("interface specific sysctl setting " + quoted_text(key) +
                              " must be supplied using driver option '" + kEndpointSysctls +
                              "' of the endpoint, as " + quoted_text(moved));
    }
    // The endpoint's own value comes last, and therefore takes precedence.
    auto& options = *settings::first_endpoint(spec)->mutable_driver_options();
    std::string& list = options[kEndpointSysctls];
    list.insert(0, list.empty() ? moved : moved + ",");
    spec.mutable_sysctls()->erase(key);
    warnings.push_back("Migrated sysctl " + quoted_text(key) + " to driver option " +
                       kEndpointSysctls);
  }
  return ok_status();
}

// Compose 1 connects a container again unless its short ID is among the aliases.
void add_implicit_aliases(const containers::Container& container, Value& network) {
  constexpr size_t kShortId = 12;
  if (network.find("DNSNames")->is_null()) return;
  Value& aliases = *settings::member_of(&network, "Aliases");
  for (const std::string& name :
       {container.id().substr(0, kShortId), container.spec().hostname()}) {
    if (aliases.is_null() || std::ranges::count(*aliases.as_array(), name, &Value::text) == 0) {
      aliases.push(name);
    }
  }
}

// A client that copies the container would take a mode of 0 for a setting.
void omit_unset_tmpfs_options(Value* mounts) {
  if (mounts == nullptr || mounts->as_array() == nullptr) return;
  for (Value& mount : *mounts->mutable_array()) {
    Value* const options = settings::member_of(&mount, "TmpfsOptions");
    if (options == nullptr || options->as_object() == nullptr) continue;
    std::erase_if(*options->mutable_object(),
                  [](const auto& each) { return each.second.json() == "0"; });
  }
}

}  // namespace

Status apply_create_rules(int api_version, const JsonInput& body, containers::ContainerSpec& spec,
                          std::vector<std::string>& warnings) {
  const JsonInput host = body["HostConfig"];
  bool lacks_driver = false;
  for (const JsonInput& mount : host["Mounts"].items()) {
    const JsonInput options = mount["VolumeOptions"];
    if (api_version < kSubpathVersion && options["Subpath"].has_value()) {
      return invalid_argument("VolumeOptions.Subpath needs API v1.45 or newer");
    }
    if (mount["Type"].string() != "volume") continue;
    lacks_driver = lacks_driver || !options["DriverConfig"]["Name"].has_value();
  }
  // Older clients print this warning themselves.
  if (api_version >= kVolumeDriverWarningVersion && lacks_driver &&
      host["VolumeDriver"].has_value()) {
    warnings.emplace_back(
        "--volume-driver does not apply to the volumes of --mount: use --mount "
        "type=volume,volume-driver=NAME");
  }
  return migrate_interface_sysctls(api_version, spec, warnings);
}

void adapt_details(int api_version, const containers::Container& container, Value& document) {
  using settings::member_of;
  omit_unset_tmpfs_options(member_of(member_of(&document, "HostConfig"), "Mounts"));
  if (api_version >= kOwnAliasesVersion) return;
  Value* const networks = member_of(member_of(&document, "NetworkSettings"), "Networks");
  for (auto& [name, network] : *networks->mutable_object())
    add_implicit_aliases(container, network);
}

void adapt_summary(int api_version, const containers::Container& container, Value& document) {
  const auto& annotations = container.spec().annotations();
  if (api_version < kListedAnnotationsVersion || annotations.empty()) return;
  settings::put_member(settings::member_of(&document, "HostConfig"), "Annotations",
                       cli::map_value(annotations));
}

}  // namespace shoal::api::docker

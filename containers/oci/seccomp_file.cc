#include "containers/oci/seccomp_file.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <initializer_list>
#include <optional>

#include "base/codec/json.h"
#include "base/types/number.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

namespace json = boost::json;

#if defined(__aarch64__)
constexpr std::string_view kGoArchitecture = "arm64";
constexpr char kSeccompArchitecture[] = "SCMP_ARCH_AARCH64";
#else
constexpr std::string_view kGoArchitecture = "amd64";
constexpr char kSeccompArchitecture[] = "SCMP_ARCH_X86_64";
#endif

using Keys = std::initializer_list<std::string_view>;

// A misspelled key could turn a conditional rule into one that always applies, so it is an error.
Result<json::object> object_with_keys(const json::value& value, const std::string& what,
                                      Keys keys) {
  if (!value.is_object()) return invalid_argument(what + " must be a JSON object");
  for (const auto& member : value.get_object()) {
    const std::string_view key(member.key().data(), member.key().size());
    if (key == "comment" || std::ranges::count(keys, key) != 0) continue;
    return invalid_argument("unknown key " + quote_input(key) + " in " + what);
  }
  return value.get_object();
}

Result<json::array> list_at(const json::object& object, const std::string& key) {
  const json::value* value = find_json(object, key);
  if (value == nullptr) return json::array();
  if (!value->is_array()) return invalid_argument("\"" + key + "\" must be a list");
  return value->get_array();
}

Result<std::vector<std::string>> strings_at(const json::object& object, const std::string& key) {
  std::vector<std::string> out;
  const json::array list = SHOAL_TRY(list_at(object, key));
  for (const json::value& each : list) {
    if (!each.is_string()) return invalid_argument("\"" + key + "\" must be a list of strings");
    out.emplace_back(each.get_string());
  }
  return out;
}

void copy_members(const json::object& from, Keys keys, json::object& to) {
  for (const std::string_view key : keys) {
    if (const json::value* value = find_json(from, key)) to[key] = *value;
  }
}

Status check_action(const json::object& object, const std::string& key) {
  const json::value* action = find_json(object, key);
  if (action != nullptr && action->is_string() && action->get_string().starts_with("SCMP_ACT_")) {
    return ok_status();
  }
  return invalid_argument("\"" + key + "\" must be an action such as SCMP_ACT_ERRNO");
}

// Evaluates each condition in "includes" or "excludes". Each capability is a condition of its own.
Result<std::vector<bool>> conditions_at(const json::object& rule, const std::string& key,
                                        const std::vector<std::string>& capabilities,
                                        KernelVersion kernel) {
  std::vector<bool> out;
  const json::value* value = find_json(rule, key);
  if (value == nullptr) return out;
  const json::object filter =
      SHOAL_TRY(object_with_keys(*value, "\"" + key + "\"", {"arches", "caps", "minKernel"}));
  const std::vector<std::string> arches = SHOAL_TRY(strings_at(filter, "arches"));
  if (!arches.empty()) out.push_back(std::ranges::count(arches, kGoArchitecture) != 0);
  const std::vector<std::string> caps = SHOAL_TRY(strings_at(filter, "caps"));
  for (const std::string& cap : caps) out.push_back(std::ranges::count(capabilities, cap) != 0);
  if (const json::value* least = find_json(filter, "minKernel")) {
    const std::string text = least->is_string() ? std::string(least->get_string()) : "";
    const KernelVersion version = SHOAL_TRY(parse_kernel_version(text));
    out.push_back(kernel >= version);
  }
  return out;
}

Result<std::optional<json::object>> convert_rule(const json::value& value,
                                                 const std::vector<std::string>& capabilities,
                                                 KernelVersion kernel) {
  // Podman's profiles have "errno" next to "errnoRet", with the same meaning.
  const json::object rule = SHOAL_TRY(object_with_keys(
      value, "a rule",
      {"name", "names", "action", "args", "errnoRet", "errno", "includes", "excludes"}));
  SHOAL_TRY(check_action(rule, "action"));
  std::vector<std::string> names = SHOAL_TRY(strings_at(rule, "names"));
  const json::value* name = find_json(rule, "name");
  if (names.empty() == (name == nullptr) || (name != nullptr && !name->is_string())) {
    return invalid_argument(R"(a rule must have either "name" or "names")");
  }
  if (name != nullptr) names.emplace_back(name->get_string());
  const json::array arguments = SHOAL_TRY(list_at(rule, "args"));
  for (const json::value& argument : arguments) {
    SHOAL_TRY(object_with_keys(argument, "an argument", {"index", "value", "valueTwo", "op"}));
  }
  const auto needed = SHOAL_TRY(conditions_at(rule, "includes", capabilities, kernel));
  const auto barred = SHOAL_TRY(conditions_at(rule, "excludes", capabilities, kernel));
  if (std::ranges::count(needed, false) != 0 || std::ranges::count(barred, true) != 0) {
    return std::optional<json::object>();
  }
  json::object out;
  out["names"] = json::array(names.begin(), names.end());
  copy_members(rule, {"action", "args", "errnoRet"}, out);
  return std::optional<json::object>(std::move(out));
}

Result<std::vector<std::string>> architectures_of(const json::object& profile) {
  std::vector<std::string> out = SHOAL_TRY(strings_at(profile, "architectures"));
  const json::array map = SHOAL_TRY(list_at(profile, "archMap"));
  if (!out.empty() && !map.empty()) {
    return invalid_argument(R"(use either "architectures" or "archMap")");
  }
  for (const json::value& value : map) {
    const json::object entry =
        SHOAL_TRY(object_with_keys(value, "\"archMap\"", {"architecture", "subArchitectures"}));
    const json::value* name = find_json(entry, "architecture");
    if (name == nullptr || !name->is_string() || name->get_string() != kSeccompArchitecture) {
      continue;
    }
    out = SHOAL_TRY(strings_at(entry, "subArchitectures"));
    out.insert(out.begin(), kSeccompArchitecture);
  }
  return out;
}

Result<json::object> convert_profile(std::string_view text,
                                     const std::vector<std::string>& capabilities,
                                     KernelVersion kernel) {
  const json::value whole = SHOAL_TRY(parse_json(text));
  const json::object profile = SHOAL_TRY(
      object_with_keys(whole, "the profile",
                       {"defaultAction", "defaultErrnoRet", "defaultErrno", "architectures",
                        "archMap", "flags", "listenerPath", "listenerMetadata", "syscalls"}));
  SHOAL_TRY(check_action(profile, "defaultAction"));
  json::object out;
  copy_members(profile,
               {"defaultAction", "defaultErrnoRet", "flags", "listenerPath", "listenerMetadata"},
               out);
  const std::vector<std::string> architectures = SHOAL_TRY(architectures_of(profile));
  out["architectures"] = json::array(architectures.begin(), architectures.end());
  json::array rules;
  const json::array given = SHOAL_TRY(list_at(profile, "syscalls"));
  for (const json::value& each : given) {
    std::optional<json::object> converted = SHOAL_TRY(convert_rule(each, capabilities, kernel));
    if (converted) rules.emplace_back(std::move(*converted));
  }
  out["syscalls"] = std::move(rules);
  return out;
}

}  // namespace

Result<KernelVersion> parse_kernel_version(std::string_view text) {
  std::string_view rest = text;
  if (const auto first = consume_number<unsigned>(rest); first && rest.starts_with('.')) {
    const auto second = leading_number<unsigned>(rest.substr(1));
    if (second) return KernelVersion(*first, *second);
  }
  return invalid_argument("invalid kernel version " + quote_input(text) + ": expected MAJOR.MINOR");
}

Result<json::object> convert_seccomp_profile(std::string_view text,
                                             const std::vector<std::string>& capabilities,
                                             KernelVersion kernel) {
  Result<json::object> out = convert_profile(text, capabilities, kernel);
  if (!out) return out.error().wrap("invalid seccomp profile");
  return out;
}

}  // namespace shoal::worker

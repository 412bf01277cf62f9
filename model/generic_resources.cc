#include "model/generic_resources.h"

#include <algorithm>
#include <map>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/quote.h"

namespace shoal::manager {
namespace {

constexpr size_t kMaxResourceText = 128;  // of a kind or a name, in bytes
// The scheduler adds up the units of all tasks on a node.
constexpr int64_t kMaxResourceUnits = int64_t{1} << 48;
constexpr size_t kMaxRequestedKinds = 16;

Error invalid_resource(std::string_view text, const std::string& why) {
  return invalid_argument("invalid generic resource " + quote_input(text) + ": " + why);
}

// The kind and the name become part of an environment variable.
Status check_resource(const GenericResource& resource) {
  const auto is_plain = [](const std::string& text) {
    return text.size() <= kMaxResourceText &&
           std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~' && c != '='; });
  };
  if (resource.kind.empty() || !is_plain(resource.kind) || !is_plain(resource.name)) {
    return invalid_resource(resource_text(resource),
                            "expected a kind and a value of 1 to " +
                                std::to_string(kMaxResourceText) +
                                " printable ASCII characters other than \"=\"");
  }
  if (resource.count >= 0 && resource.count <= kMaxResourceUnits) return ok_status();
  return invalid_resource(resource_text(resource),
                          "the number must be from 0 to " + std::to_string(kMaxResourceUnits));
}

}  // namespace

Result<GenericResource> parse_generic_resource(std::string_view text) {
  const size_t equals = text.find('=');
  const std::string_view value =
      equals == std::string_view::npos ? "" : trim(text.substr(equals + 1), " ");
  if (value.empty()) return invalid_resource(text, "expected KIND=VALUE, such as gpu=2");
  GenericResource out{std::string(trim(text.substr(0, equals), " "))};
  const auto count = parse_number<int64_t>(value);
  out.count = count.value_or(0);
  if (!count) out.name = value;
  SHOAL_TRY(check_resource(out));
  return out;
}

std::string resource_text(const GenericResource& resource) {
  return resource.kind + "=" +
         (resource.name.empty() ? std::to_string(resource.count) : resource.name);
}

Status check_offered(const GenericResources& offered) {
  for (auto one = offered.begin(); one != offered.end(); ++one) {
    const auto clashes = [&one](const GenericResource& other) {
      return other.kind == one->kind &&
             (other.name.empty() || one->name.empty() || other.name == one->name);
    };
    if (std::none_of(offered.begin(), one, clashes)) continue;
    return invalid_resource(resource_text(*one),
                            "give a kind either one number, or different names");
  }
  return ok_status();
}

Status check_requested(const GenericResources& requested) {
  if (requested.size() > kMaxRequestedKinds) {
    return invalid_argument("a service can reserve at most " + std::to_string(kMaxRequestedKinds) +
                            " kinds of generic resources");
  }
  for (const GenericResource& resource : requested) {
    SHOAL_TRY(check_resource(resource));
    if (!resource.name.empty()) {
      return invalid_resource(resource_text(resource),
                              "a service cannot ask for a unit by name: give a number instead");
    }
    if (std::ranges::count(requested, resource.kind, &GenericResource::kind) > 1) {
      return invalid_resource(resource_text(resource),
                              "the service asks for this kind more than once");
    }
  }
  return ok_status();
}

int64_t units_of(const GenericResources& resources, std::string_view kind) {
  int64_t units = 0;
  for (const GenericResource& resource : resources) {
    if (resource.kind != kind) continue;
    units += resource.name.empty() ? std::clamp<int64_t>(resource.count, 0, kMaxResourceUnits) : 1;
  }
  return units;
}

std::vector<std::string> resource_variables(const GenericResources& assigned) {
  std::map<std::string, std::string> values;
  for (const GenericResource& resource : assigned) {
    std::string& value = values[to_uppercase(resource.kind)];
    if (!value.empty()) value += ',';
    value += resource.name.empty() ? std::to_string(resource.count) : resource.name;
  }
  std::vector<std::string> out;
  out.reserve(values.size());
  for (const auto& [kind, value] : values) {
    out.push_back(std::string("DOCKER_RESOURCE_").append(kind).append("=").append(value));
  }
  return out;
}

}  // namespace shoal::manager

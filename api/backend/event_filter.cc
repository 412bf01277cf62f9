#include "api/backend/event_filter.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/codec/unicode.h"
#include "base/types/strings.h"

namespace shoal::api {
namespace {

using events::Record;
using EventMatch = bool (*)(const Record& event, std::string_view value);

std::string_view attribute_of(const Record& event, const std::string& key) {
  const auto found = event.attributes.find(key);
  return found == event.attributes.end() ? std::string_view() : found->second;
}

// These actions are followed by details, as in "health_status: healthy".
bool has_action(const Record& event, std::string_view value) {
  const bool has_details =
      value == "health_status" || value == "exec_create" || value == "exec_start";
  return has_details ? event.action.starts_with(value) : event.action == value;
}

bool has_type(const Record& event, std::string_view value) { return event.type == value; }

bool has_scope(const Record& event, std::string_view value) {
  return scope_name(event.scope) == value;
}

// As in Docker, a prefix of the ID or of the name matches, whatever the event's type is.
bool has_actor(const Record& event, std::string_view value) {
  return event.id.starts_with(value) || attribute_of(event, "name").starts_with(value);
}

bool has_attribute(const Record& event, std::string_view value) {
  const size_t equals = value.find('=');
  const auto found = event.attributes.find(std::string(value.substr(0, equals)));
  if (found == event.attributes.end()) return false;
  return equals == value.npos || found->second == value.substr(equals + 1);
}

// Returns "busybox" for "docker.io/library/busybox:latest@sha256:...".
std::string_view short_repository(std::string_view image) {
  if (image.starts_with("sha256:")) return image;
  image = image.substr(0, image.find('@'));
  const size_t last = image.find_last_of(":/");
  if (last != image.npos && image[last] == ':') image = image.substr(0, last);
  for (const std::string_view prefix : {"docker.io/", "library/"}) {
    if (image.starts_with(prefix)) image.remove_prefix(prefix.size());
  }
  return image;
}

bool has_image(const Record& event, std::string_view value) {
  const std::string_view name = attribute_of(event, event.type == "image" ? "name" : "image");
  return value == event.id || value == name || value == short_repository(event.id) ||
         value == short_repository(name);
}

constexpr std::pair<std::string_view, EventMatch> kEventKeys[] = {
    {"config", has_actor}, {"container", has_actor}, {"daemon", has_actor},  {"event", has_action},
    {"image", has_image},  {"label", has_attribute}, {"network", has_actor}, {"node", has_actor},
    {"plugin", has_actor}, {"scope", has_scope},     {"secret", has_actor},  {"service", has_actor},
    {"type", has_type},    {"volume", has_actor}};

Error unknown_event_filter(const std::string& key) {
  constexpr size_t kMaxQuoted = 64;
  const std::string known = join(kEventKeys, ", ", [](const auto& each) { return each.first; });
  return invalid_argument("invalid filter '" + escape_line(utf8_prefix(key, kMaxQuoted)) +
                          "': valid filters for events are " + known);
}

}  // namespace

const char* scope_name(events::Scope scope) {
  return scope == events::Scope::kSwarm ? "swarm" : "local";
}

Result<Predicate<Record>> event_filter(const Filters& filters) {
  if (filters.size() > kMaxFilters) {
    return invalid_argument("too many filters: the limit is " + std::to_string(kMaxFilters));
  }
  struct Condition {
    EventMatch match = nullptr;
    std::vector<std::string> values;
  };
  std::map<std::string, Condition> conditions;
  for (const resources::Filter& filter : filters) {
    const auto* const key =
        std::ranges::find(kEventKeys, filter.key(), [](const auto& row) { return row.first; });
    if (key == std::end(kEventKeys)) return unknown_event_filter(filter.key());
    Condition& condition = conditions[filter.key()];
    condition.match = key->second;
    condition.values.push_back(filter.value());
  }
  return Predicate<Record>([conditions = std::move(conditions)](const Record& event) {
    return std::ranges::all_of(conditions, [&event](const auto& item) {
      const Condition& condition = item.second;
      const auto matches = [&](const std::string& value) { return condition.match(event, value); };
      return item.first == "label" ? std::ranges::all_of(condition.values, matches)
                                   : std::ranges::any_of(condition.values, matches);
    });
  });
}

}  // namespace shoal::api

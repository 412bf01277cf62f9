#include "api/backend/filters.h"

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <vector>

#include "api/view/container_view.h"
#include "api/view/service_view.h"
#include "api/view/view.h"
#include "base/runtime/until.h"

namespace shoal::api {
namespace {

constexpr size_t kMaxQuotedBytes = 64;  // of a caller's text, in an error message

// How several values of one key combine.
enum class Combine : uint8_t { kAny, kAll };

// One value of a filter. The key's `parse` function fills the fields that follow the text.
struct Term {
  std::string text;
  bool flag = false;
  WallTime time;  // the current time until `parse` replaces it
};

template <typename T>
struct Key {
  std::string_view name;
  Combine combine;
  bool (*matches)(const T& object, const Term& term);
  Status (*parse)(Term& term) = nullptr;
};

std::string excerpt(const std::string& text) { return '"' + text.substr(0, kMaxQuotedBytes) + '"'; }

Status parse_dangling(Term& term) {
  term.flag = term.text == "true" || term.text == "1";
  if (term.flag || term.text == "false" || term.text == "0") return ok_status();
  return invalid_argument("invalid filter " + excerpt("dangling=" + term.text) +
                          ": expected true or false");
}

Status parse_network_type(Term& term) {
  term.flag = term.text == "builtin";
  if (term.flag || term.text == "custom") return ok_status();
  return invalid_argument("invalid filter " + excerpt("type=" + term.text) +
                          ": expected custom or builtin");
}

Status parse_time(Term& term) {
  term.time = SHOAL_TRY(parse_until(term.text, term.time));
  return ok_status();
}

bool contains(const std::string& text, const Term& term) {
  return text.find(term.text) != std::string::npos;
}

// The term is KEY or KEY=VALUE.
bool has_label(const google::protobuf::Map<std::string, std::string>& labels, const Term& term) {
  const size_t equals = term.text.find('=');
  const auto label = labels.find(term.text.substr(0, equals));
  return label != labels.end() &&
         (equals == std::string::npos || label->second == term.text.substr(equals + 1));
}

bool has_mode(const services::ServiceSpec& spec, const Term& term) {
  constexpr std::array kModes = {"replicated", "global", "replicated-job", "global-job"};
  const auto mode = static_cast<size_t>(spec.mode());
  return mode < kModes.size() && term.text == kModes[mode];
}

// clang-format off
constexpr Key<NetworkWithUse> kNetworkKeys[] = {
    {"dangling", Combine::kAny,
     [](auto& n, auto& term) { return term.flag != n.used; }, parse_dangling},
    {"driver", Combine::kAny,
     [](auto& n, auto& term) { return n.network.spec().driver() == term.text; }},
    {"id", Combine::kAny,
     [](auto& n, auto& term) { return n.network.id().starts_with(term.text); }},
    {"label", Combine::kAll,
     [](auto& n, auto& term) { return has_label(n.network.spec().labels(), term); }},
    {"label!", Combine::kAll,
     [](auto& n, auto& term) { return !has_label(n.network.spec().labels(), term); }},
    {"name", Combine::kAny,
     [](auto& n, auto& term) { return contains(n.network.spec().name(), term); }},
    {"scope", Combine::kAny,
     [](auto& n, auto& term) { return cli::scope_of(n.network.spec()) == term.text; }},
    {"type", Combine::kAny,
     [](auto& n, auto& term) { return is_builtin(n.network) == term.flag; }, parse_network_type},
    {"until", Combine::kAny,
     [](auto& n, auto& term) { return n.network.created_at() < term.time.nanoseconds; },
     parse_time}};

constexpr Key<control::ServiceState> kServiceKeys[] = {
    {"id", Combine::kAny,
     [](auto& s, auto& term) { return s.service().id().starts_with(term.text); }},
    {"label", Combine::kAny,
     [](auto& s, auto& term) { return has_label(s.service().spec().labels(), term); }},
    {"mode", Combine::kAny,
     [](auto& s, auto& term) { return has_mode(s.service().spec(), term); }},
    {"name", Combine::kAny,
     [](auto& s, auto& term) { return s.service().spec().name().starts_with(term.text); }}};

constexpr Key<control::ListedTask> kTaskKeys[] = {
    {"desired-state", Combine::kAny,
     [](auto& t, auto& term) { return cli::desired_name(t.task()) == term.text; }},
    {"id", Combine::kAny,
     [](auto& t, auto& term) { return t.task().id().starts_with(term.text); }},
    {"name", Combine::kAny,
     [](auto& t, auto& term) { return cli::task_name(t).starts_with(term.text); }},
    {"node", Combine::kAny,
     [](auto& t, auto& term) { return t.node() == term.text || t.task().node_id() == term.text; }}};

constexpr Key<services::File> kFileKeys[] = {
    {"id", Combine::kAny, [](auto& f, auto& term) { return f.id().starts_with(term.text); }},
    {"label", Combine::kAny, [](auto& f, auto& term) { return has_label(f.labels(), term); }},
    {"name", Combine::kAny, [](auto& f, auto& term) { return f.name().starts_with(term.text); }}};

constexpr Key<containers::Container> kContainerKeys[] = {
    {"health", Combine::kAll, [](auto& c, auto& term) { return c.status().health() == term.text; }},
    {"id", Combine::kAll, [](auto& c, auto& term) { return c.id().starts_with(term.text); }},
    {"label", Combine::kAll,
     [](auto& c, auto& term) { return has_label(c.spec().labels(), term); }},
    {"name", Combine::kAll, [](auto& c, auto& term) { return contains(c.spec().name(), term); }},
    {"network", Combine::kAll, [](auto& c, auto& term) {
       return std::ranges::any_of(c.spec().networks(),
                                  [&](auto& each) { return each.network() == term.text; });
     }},
    {"status", Combine::kAll,
     [](auto& c, auto& term) { return cli::state_text(c) == term.text; }}};

constexpr Key<containers::Volume> kVolumeKeys[] = {
    {"dangling", Combine::kAll,
     [](auto& v, auto& term) { return v.containers().empty() == term.flag; }, parse_dangling},
    {"label", Combine::kAll, [](auto& v, auto& term) { return has_label(v.labels(), term); }},
    {"name", Combine::kAll, [](auto& v, auto& term) { return contains(v.name(), term); }}};
// clang-format on

template <typename T>
Result<Predicate<T>> compile(std::span<const Key<T>> keys, const Filters& filters,
                             WallTime now = {}) {
  if (filters.size() > kMaxFilters) {
    return invalid_argument("too many filters: the limit is " + std::to_string(kMaxFilters));
  }
  std::vector<std::vector<Term>> terms(keys.size());  // in the order of `keys`
  for (const resources::Filter& filter : filters) {
    const auto key = std::ranges::find(keys, filter.key(), &Key<T>::name);
    if (key == keys.end()) {
      std::string valid;
      for (const Key<T>& each : keys) valid.append(valid.empty() ? "" : ", ").append(each.name);
      return invalid_argument("invalid filter " + excerpt(filter.key()) + "; valid keys: " + valid);
    }
    Term term{filter.value(), false, now};
    if (key->parse != nullptr) SHOAL_TRY(key->parse(term));
    terms[static_cast<size_t>(key - keys.begin())].push_back(std::move(term));
  }
  return Predicate<T>([keys, terms = std::move(terms)](const T& object) {
    for (size_t i = 0; i < keys.size(); ++i) {
      if (terms[i].empty()) continue;
      const auto matches = [&](const Term& term) { return keys[i].matches(object, term); };
      const bool passes = keys[i].combine == Combine::kAll ? std::ranges::all_of(terms[i], matches)
                                                           : std::ranges::any_of(terms[i], matches);
      if (!passes) return false;
    }
    return true;
  });
}

}  // namespace

bool has_filter(const Filters& filters, std::string_view key) {
  return std::ranges::any_of(filters, [&](const auto& filter) { return filter.key() == key; });
}

// The cluster has none of these names.
bool is_builtin(const common::Network& network) {
  const std::string& name = network.spec().name();
  return name == "bridge" || name == "host" || name == "none";
}

Result<Predicate<NetworkWithUse>> network_filter(const Filters& filters, WallTime now) {
  return compile<NetworkWithUse>(kNetworkKeys, filters, now);
}
Result<Predicate<control::ServiceState>> service_filter(const Filters& filters) {
  return compile<control::ServiceState>(kServiceKeys, filters);
}
Result<Predicate<control::ListedTask>> task_filter(const Filters& filters) {
  return compile<control::ListedTask>(kTaskKeys, filters);
}
Result<Predicate<services::File>> file_filter(const Filters& filters) {
  return compile<services::File>(kFileKeys, filters);
}
Result<Predicate<containers::Container>> container_filter(const Filters& filters) {
  return compile<containers::Container>(kContainerKeys, filters);
}
Result<Predicate<containers::Volume>> volume_filter(const Filters& filters) {
  return compile<containers::Volume>(kVolumeKeys, filters);
}

}  // namespace shoal::api

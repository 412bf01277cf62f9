#include "api/backend/filters.h"

#include <fnmatch.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "api/view/container_ports.h"
#include "api/view/container_view.h"
#include "api/view/image_view.h"
#include "api/view/network_view.h"
#include "api/view/service_view.h"
#include "base/runtime/until.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/port.h"

namespace shoal::api {
namespace {

constexpr size_t kMaxQuotedBytes = 64;  // of a caller's text, in an error message

constexpr size_t kShortIdSize = 12;  // as `node ls` prints an ID

// Limits the memory of one regular expression, because a request may hold kMaxFilters of them.
constexpr int64_t kMaxPatternMemoryBytes = int64_t{128} * 1024;
// RE2's parser is not bound by that limit, and takes up to 5 kB for three bytes such as \pL.
constexpr size_t kMaxPatternBytes = 16U << 10;
constexpr size_t kMaxBytesOfAllPatterns = 64U << 10;

// How several values of one key combine. With kOne, different values are an error.
enum class Combine : uint8_t { kAny, kAll, kOne };

// One value of a filter. The key's `parse` function fills the fields that follow the text.
struct Term {
  std::string_view key;
  std::string text;
  WallTime time;  // the current time until `parse` replaces it
  bool flag = false;
  int32_t number = 0;
  std::shared_ptr<const RE2> pattern = nullptr;
  PortSpec ports{};
};

template <typename T>
struct Key {
  std::string_view name;
  Combine combine;
  bool (*matches)(const T& object, const Term& term);
  Status (*parse)(Term& term) = nullptr;
};

std::string excerpt(const std::string& text) { return '"' + text.substr(0, kMaxQuotedBytes) + '"'; }

Error invalid_term(const Term& term, const std::string& expected) {
  return invalid_argument("invalid filter " + excerpt(std::string(term.key) + "=" + term.text) +
                          ": expected " + expected);
}

Status expect_one_of(const Term& term, std::initializer_list<std::string_view> values) {
  if (std::ranges::find(values, term.text) != values.end()) return ok_status();
  std::string expected;
  for (const std::string_view& value : values) {
    if (!expected.empty()) expected += &value + 1 == values.end() ? " or " : ", ";
    expected += value;
  }
  return invalid_term(term, expected);
}

// Swarm ignores the case of its enumerations.
void fold_case(Term& term) {
  for (char& c : term.text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

Status parse_dangling(Term& term) {
  if (term.text == "1" || term.text == "0") term.text = term.text == "1" ? "true" : "false";
  term.flag = term.text == "true";
  return expect_one_of(term, {"true", "false"});
}

Status parse_network_type(Term& term) {
  term.flag = term.text == "builtin";
  return expect_one_of(term, {"custom", "builtin"});
}

Status parse_status(Term& term) {
  return expect_one_of(
      term, {"created", "restarting", "running", "removing", "paused", "exited", "dead"});
}

Status parse_health(Term& term) {
  return expect_one_of(term, {"starting", "healthy", "unhealthy", "none"});
}

Status parse_role(Term& term) {
  fold_case(term);
  term.flag = term.text == "manager";
  return expect_one_of(term, {"manager", "worker"});
}

Status parse_membership(Term& term) {
  fold_case(term);
  term.flag = term.text == "accepted";
  return expect_one_of(term, {"accepted", "pending"});
}

Status parse_task_state(Term& term) {
  fold_case(term);
  return expect_one_of(
      term, {"new", "pending", "assigned", "accepted", "preparing", "ready", "starting", "running",
             "complete", "shutdown", "failed", "rejected", "remove", "orphaned"});
}

Status parse_exit_code(Term& term) {
  const auto code = parse_number<decltype(term.number)>(term.text);
  if (!code) return invalid_term(term, "an exit code");
  term.number = *code;
  return ok_status();
}

Status parse_time(Term& term) {
  term.time = SHOAL_TRY(parse_until(term.text, term.time));
  return ok_status();
}

Status parse_nanoseconds(Term& term) {
  const auto nanoseconds = parse_number<int64_t>(term.text);
  if (!nanoseconds) return invalid_term(term, "a time");
  term.time = {*nanoseconds};
  return ok_status();
}

Status parse_ports(Term& term) {
  const Result<PortSpec> ports = parse_port_spec(term.text);
  if (!ports || term.text.find(':') != std::string::npos) {
    return invalid_term(term, "PORT[-PORT][/PROTOCOL]");
  }
  term.ports = *ports;
  return ok_status();
}

Status parse_pattern(Term& term) {
  if (term.text.size() > kMaxPatternBytes) {
    return invalid_term(term, "a regular expression of at most 16 KiB");
  }
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kMaxPatternMemoryBytes);
  term.pattern = std::make_shared<const RE2>(term.text, options);
  if (term.pattern->ok()) return ok_status();
  const std::string& why = term.pattern->error();
  return invalid_term(term, "a regular expression (" + why.substr(0, why.find(':')) + ")");
}

bool has_match(const std::string& text, const Term& term) {
  return RE2::PartialMatch(text, *term.pattern);
}

// The term is KEY or KEY=VALUE.
bool has_label(const google::protobuf::Map<std::string, std::string>& labels, const Term& term) {
  const size_t equals = term.text.find('=');
  const auto label = labels.find(term.text.substr(0, equals));
  return label != labels.end() &&
         (equals == std::string::npos || label->second == term.text.substr(equals + 1));
}

// In Swarm, "KEY=" matches any value.
bool has_swarm_label(const google::protobuf::Map<std::string, std::string>& labels,
                     const Term& term) {
  const size_t equals = term.text.find('=');
  if (equals + 1 != term.text.size()) return has_label(labels, term);
  return labels.contains(term.text.substr(0, equals));
}

// The term is the name of a network or a prefix of its ID.
bool is_on_network(const containers::Container& container, const Term& term) {
  const auto is_named = [&](const auto& each) { return each.network() == term.text; };
  const auto has_id = [&](const auto& each) { return each.network_id().starts_with(term.text); };
  const auto is_known_as = [&](const auto& each) {
    return each.second.name() == term.text || each.second.id().starts_with(term.text);
  };
  return container.spec().network_mode() == term.text ||
         std::ranges::any_of(container.status().networks(), is_known_as) ||
         std::ranges::any_of(container.spec().networks(), is_named) ||
         std::ranges::any_of(container.status().endpoints(), has_id);
}

template <uint16_t cli::ContainerPort::* Number>
bool has_port(const containers::Container& container, const Term& term) {
  return std::ranges::any_of(cli::active_ports(container), [&](const cli::ContainerPort& port) {
    return port.protocol == manager::to_string(term.ports.protocol) &&
           term.ports.port.first <= port.*Number && port.*Number <= term.ports.port.last;
  });
}

// The term is a volume's name, a bind mount's source, or a mount point.
bool has_mount(const containers::Container& container, const Term& term) {
  return std::ranges::any_of(container.spec().mounts(), [&](const containers::Mount& mount) {
    return mount.source() == term.text || mount.target() == term.text;
  });
}

std::string image_field(const containers::Image& image, const char* field) {
  return cli::image_row(image, {}, true).find(field)->text();
}

// The term is a shell pattern for the image's name, with or without the tag.
bool has_reference(const containers::Image& image, const Term& term) {
  return fnmatch(term.text.c_str(), image.name().c_str(), FNM_PATHNAME) == 0 ||
         fnmatch(term.text.c_str(), image_field(image, "Repository").c_str(), FNM_PATHNAME) == 0;
}

bool has_mode(const services::ServiceSpec& spec, const Term& term) {
  constexpr std::array kModes = {"replicated", "global", "replicated-job", "global-job"};
  const auto mode = static_cast<size_t>(spec.mode());
  return mode < kModes.size() && term.text == kModes[mode];
}

// clang-format off
constexpr Key<NetworkWithUse> kNetworkKeys[] = {
    {"dangling", Combine::kOne,
     [](auto& n, auto& term) { return term.flag != (n.used || is_builtin(n.network)); },
     parse_dangling},
    {"driver", Combine::kAny,
     [](auto& n, auto& term) { return n.network.spec().driver() == term.text; }},
    {"id", Combine::kAny,
     [](auto& n, auto& term) { return n.network.id().starts_with(term.text); }},
    {"label", Combine::kAll,
     [](auto& n, auto& term) { return has_label(n.network.spec().labels(), term); }},
    {"label!", Combine::kAll,
     [](auto& n, auto& term) { return !has_label(n.network.spec().labels(), term); }},
    {"name", Combine::kAny,
     [](auto& n, auto& term) { return has_match(n.network.spec().name(), term); }, parse_pattern},
    {"scope", Combine::kAny,
     [](auto& n, auto& term) { return cli::scope_of(n.network.spec()) == term.text; }},
    {"type", Combine::kAny,
     [](auto& n, auto& term) { return is_builtin(n.network) == term.flag; }, parse_network_type},
    {"until", Combine::kOne,
     [](auto& n, auto& term) { return n.network.created_at() < term.time.nanoseconds; },
     parse_time}};

constexpr Key<control::ServiceState> kServiceKeys[] = {
    {"id", Combine::kAny,
     [](auto& s, auto& term) { return s.service().id().starts_with(term.text); }},
    {"label", Combine::kAll,
     [](auto& s, auto& term) { return has_swarm_label(s.service().spec().labels(), term); }},
    {"mode", Combine::kAny,
     [](auto& s, auto& term) { return has_mode(s.service().spec(), term); }},
    {"name", Combine::kAny,
     [](auto& s, auto& term) { return s.service().spec().name().starts_with(term.text); }}};

constexpr Key<control::ListedTask> kTaskKeys[] = {
    {"desired-state", Combine::kAny,
     [](auto& t, auto& term) { return cli::desired_name(t.task()) == term.text; },
     parse_task_state},
    {"id", Combine::kAny,
     [](auto& t, auto& term) { return t.task().id().starts_with(term.text); }},
    {"name", Combine::kAny,
     [](auto& t, auto& term) { return cli::task_name(t).starts_with(term.text); }},
    {"node", Combine::kAny, [](auto& t, auto& term) {
       // A hostname such as "h1" must not match the beginning of another node's ID.
       const bool is_id = term.text.size() >= kShortIdSize;
       return t.node() == term.text || (is_id && t.task().node_id().starts_with(term.text));
     }}};

constexpr Key<services::File> kFileKeys[] = {
    {"id", Combine::kAny, [](auto& f, auto& term) { return f.id().starts_with(term.text); }},
    {"label", Combine::kAll, [](auto& f, auto& term) { return has_swarm_label(f.labels(), term); }},
    {"name", Combine::kAny, [](auto& f, auto& term) { return f.name().starts_with(term.text); }},
    {"names", Combine::kAny, [](auto& f, auto& term) { return f.name() == term.text; }}};

constexpr Key<containers::Container> kContainerKeys[] = {
    {"ancestor", Combine::kAny, [](auto& c, auto& term) { return c.image_digest() == term.text; }},
    {"before", Combine::kAll,
     [](auto& c, auto& term) { return c.created_at() < term.time.nanoseconds; }, parse_nanoseconds},
    {"exited", Combine::kAny, [](auto& c, auto& term) {
       return c.status().state() == containers::ContainerStatus::EXITED &&
              c.status().exit_code() == term.number;
     }, parse_exit_code},
    {"expose", Combine::kAny, has_port<&cli::ContainerPort::port>, parse_ports},
    {"health", Combine::kAny, [](auto& c, auto& term) {
       return term.text == (c.status().health().empty() ? "none" : c.status().health());
     }, parse_health},
    {"id", Combine::kAny, [](auto& c, auto& term) { return c.id().starts_with(term.text); }},
    {"is-task", Combine::kOne,
     [](auto& c, auto& term) { return cli::is_task(c) == term.flag; }, parse_dangling},
    // Only Windows has other kinds of isolation.
    {"isolation", Combine::kAny, [](auto&, auto& term) { return term.text == "default"; }},
    {"label", Combine::kAll,
     [](auto& c, auto& term) { return has_label(c.spec().labels(), term); }},
    // Docker stores a container's name with a leading slash, and scripts rely on "^/NAME$".
    {"name", Combine::kAny, [](auto& c, auto& term) {
       return has_match(c.spec().name(), term) || has_match("/" + c.spec().name(), term);
     }, parse_pattern},
    {"network", Combine::kAny, is_on_network},
    {"publish", Combine::kAny, has_port<&cli::ContainerPort::host_port>, parse_ports},
    {"since", Combine::kAll,
     [](auto& c, auto& term) { return c.created_at() > term.time.nanoseconds; }, parse_nanoseconds},
    {"status", Combine::kAny,
     [](auto& c, auto& term) { return cli::state_text(c) == term.text; }, parse_status},
    {"volume", Combine::kAny, has_mount}};

constexpr Key<containers::Container> kContainerPruneKeys[] = {
    {"label", Combine::kAll,
     [](auto& c, auto& term) { return has_label(c.spec().labels(), term); }},
    {"label!", Combine::kAll,
     [](auto& c, auto& term) { return !has_label(c.spec().labels(), term); }},
    {"until", Combine::kOne,
     [](auto& c, auto& term) { return c.created_at() < term.time.nanoseconds; }, parse_time}};

constexpr Key<containers::Volume> kVolumeKeys[] = {
    {"dangling", Combine::kOne,
     [](auto& v, auto& term) { return v.containers().empty() == term.flag; }, parse_dangling},
    {"driver", Combine::kAny,
     [](auto& v, auto& term) { return term.text == (v.plugin().empty() ? "local" : v.plugin()); }},
    {"label", Combine::kAll, [](auto& v, auto& term) { return has_label(v.labels(), term); }},
    {"label!", Combine::kAll, [](auto& v, auto& term) { return !has_label(v.labels(), term); }},
    {"name", Combine::kAny,
     [](auto& v, auto& term) { return has_match(v.name(), term); }, parse_pattern}};

constexpr Key<common::Node> kNodeKeys[] = {
    {"id", Combine::kAny, [](auto& n, auto& term) { return n.id().starts_with(term.text); }},
    // As in Docker, "label" selects by the daemon's labels.
    {"label", Combine::kAll,
     [](auto& n, auto& term) { return has_swarm_label(n.description().engine_labels(), term); }},
    // A node is accepted as soon as it joins.
    {"membership", Combine::kAny, [](auto&, auto& term) { return term.flag; }, parse_membership},
    {"name", Combine::kAny,
     [](auto& n, auto& term) { return n.description().hostname().starts_with(term.text); }},
    {"node.label", Combine::kAll,
     [](auto& n, auto& term) { return has_swarm_label(n.spec().labels(), term); }},
    {"role", Combine::kAny,
     [](auto& n, auto& term) { return term.flag == (n.spec().role() == common::ROLE_MANAGER); },
     parse_role}};

constexpr Key<containers::Image> kImageKeys[] = {
    {"dangling", Combine::kOne,
     [](auto& i, auto& term) { return term.flag == (image_field(i, "Tag") == "<none>"); },
     parse_dangling},
    {"reference", Combine::kAny, has_reference}};
// clang-format on

template <typename T>
Result<Predicate<T>> compile(std::span<const Key<T>> keys, const Filters& filters,
                             WallTime now = {}) {
  if (filters.size() > kMaxFilters) {
    return invalid_argument("too many filters: the limit is " + std::to_string(kMaxFilters));
  }
  std::vector<std::vector<Term>> terms(keys.size());  // in the order of `keys`
  size_t pattern_bytes = 0;
  for (const resources::Filter& filter : filters) {
    const auto key = std::ranges::find(keys, filter.key(), &Key<T>::name);
    if (key == keys.end()) {
      const std::string valid = join(keys, ", ", &Key<T>::name);
      return invalid_argument("invalid filter " + excerpt(filter.key()) + "; valid keys: " + valid);
    }
    Term term{key->name, filter.value(), now};
    if (key->parse != nullptr) SHOAL_TRY(key->parse(term));
    if (term.pattern != nullptr) pattern_bytes += term.text.size();
    if (pattern_bytes > kMaxBytesOfAllPatterns) {
      return invalid_term(term, "at most 64 KiB in all regular expressions");
    }
    std::vector<Term>& values = terms[static_cast<size_t>(key - keys.begin())];
    if (key->combine == Combine::kOne && !values.empty() && values.front().text != term.text) {
      return invalid_term(term, "only one value for this key");
    }
    values.push_back(std::move(term));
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
Result<Predicate<containers::Container>> container_prune_filter(const Filters& filters,
                                                                WallTime now) {
  return compile<containers::Container>(kContainerPruneKeys, filters, now);
}
Result<Predicate<containers::Volume>> volume_filter(const Filters& filters) {
  return compile<containers::Volume>(kVolumeKeys, filters);
}
Result<Predicate<common::Node>> node_filter(const Filters& filters) {
  return compile<common::Node>(kNodeKeys, filters);
}
Result<Predicate<containers::Image>> image_filter(const Filters& filters) {
  return compile<containers::Image>(kImageKeys, filters);
}

}  // namespace shoal::api

#include "model/settings/service_labels.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/container/compose_names.h"
#include "model/container/long_names.h"
#include "model/near_miss.h"
#include "model/placement/runtime.h"
#include "model/policy/label_text.h"
#include "model/policy/networks.h"
#include "model/policy/rules.h"
#include "model/quote.h"
#include "model/rules/rules.h"
#include "model/rules/service_rules.h"

namespace shoal::manager {
namespace {

using policy::is_like_policy_key;

constexpr std::string_view kLabelPrefix = "shoal.";
constexpr char kUpdateLabel[] = "shoal.update";
constexpr char kRolling[] = "rolling";
constexpr char kTrafficLabel[] = "shoal.traffic";
constexpr char kAffinityLabel[] = "shoal.affinity";
// The row stands for one key for each published port.
constexpr char kBindLabel[] = "shoal.publish.PORT.ip";
constexpr std::string_view kBindPrefix = "shoal.publish.";
constexpr std::string_view kBindSuffix = ".ip";
// Each address is probed, renewed and announced separately.
constexpr size_t kMaxFloatingAddresses = 16;

// A YAML block scalar has line breaks around the items of a list.
std::string_view trimmed_item(std::string_view item) { return trim(item, " \t\r\n"); }

std::optional<std::vector<std::string>> parse_task_prefixes(std::string_view text) {
  std::vector<std::string> out;
  for (const std::string_view typed : split(text, ',')) {
    const std::string_view item = trimmed_item(typed);
    const bool plain =
        item.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyz") == std::string_view::npos;
    if (!plain || item.size() < kShortTaskId || item.size() > kIdLength) return std::nullopt;
    out.emplace_back(item);
  }
  return out;
}

bool is_job_spec(const ServiceSpec& spec) {
  return spec.mode == ServiceMode::kReplicatedJob || spec.mode == ServiceMode::kGlobalJob;
}

using Label = Labels::value_type;

// The message of an error is the reason, and is empty if the row's valid values say it all.
Status valid_if(bool valid) { return valid ? ok_status() : invalid_argument(""); }

Status read_stable(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  out.stable = label.second == "true" && !is_job_spec(spec);
  return valid_if(label.second == "true" || label.second == "false");
}

std::optional<LabelProblem> check_stable(const Label& label, const ServiceSpec& spec) {
  if (label.second == "false") return std::nullopt;
  if (is_job_spec(spec)) {
    return LabelProblem{"label shoal.stable does not apply to a job", "remove the label"};
  }
  if (spec.update.order == UpdateOrder::kStopFirst &&
      spec.rollback.order == UpdateOrder::kStopFirst) {
    return std::nullopt;
  }
  return LabelProblem{
      "the order start-first does not apply with label shoal.stable, because two tasks would have "
      "the same data and addresses",
      "use stop-first for updates and rollbacks, or remove the label if the service has no data to "
      "lose"};
}

Status read_release(const Label& label, const ServiceSpec&, ServiceLabels& out) {
  out.released = parse_task_prefixes(label.second).value_or(std::vector<std::string>());
  return valid_if(!out.released.empty());
}

// Parses "1=VALUE,2=VALUE".
Result<std::map<uint32_t, std::string>> parse_slot_values(std::string_view text) {
  std::map<uint32_t, std::string> values;
  for (std::string_view rest : split(text, ',')) {
    const uint32_t slot = consume_number<uint32_t>(rest).value_or(0);
    SHOAL_TRY(valid_if(slot != 0 && slot <= kMostReplicas && rest.starts_with('=')));
    SHOAL_TRY(valid_if(values.emplace(slot, rest.substr(1)).second));
  }
  return values;
}

Status read_data_nodes(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  const auto values = SHOAL_TRY(parse_slot_values(label.second));
  std::map<uint32_t, NodeId> nodes;
  for (const auto& [slot, value] : values) {
    const Result<NodeId> node = NodeId::parse(value);
    SHOAL_TRY(valid_if(node.ok()));
    nodes.emplace(slot, *node);
  }
  if (spec.mode == ServiceMode::kReplicated) out.data_nodes = std::move(nodes);
  return ok_status();
}

Status read_hostnames(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  constexpr size_t kMaxDnsLabel = 63;
  auto names = SHOAL_TRY(parse_slot_values(label.second));
  for (const auto& [slot, name] : names) {
    const bool plain =
        name.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyz-") == std::string::npos;
    SHOAL_TRY(valid_if(plain && !name.empty() && name.size() <= kMaxDnsLabel && name[0] != '-'));
  }
  if (spec.mode == ServiceMode::kReplicated) out.hostnames = std::move(names);
  return ok_status();
}

Status read_reserved_names(const Label& label, const ServiceSpec&, ServiceLabels& out) {
  std::vector<std::string> names;
  for (const std::string_view name : split(label.second, ',')) {
    names.emplace_back(trimmed_item(name));
    SHOAL_TRY(valid_if(names.size() <= kMaxReservedNames && is_endpoint_name(names.back())));
  }
  out.reserved_names = std::move(names);
  return ok_status();
}

std::optional<LabelProblem> check_has_slots(const Label& label, const ServiceSpec& spec) {
  if (spec.mode == ServiceMode::kReplicated) return std::nullopt;
  return LabelProblem{"label " + label.first + " applies only to a replicated service",
                      "remove the label"};
}

template <auto kParse, auto kDirection>
Status read_rules(const Label& label, const ServiceSpec&, ServiceLabels& out) {
  std::string text = policy::with_lowercase_protocols(label.second);
  SHOAL_TRY(kParse(text));
  out.policy.*kDirection = std::move(text);
  return ok_status();
}

std::optional<LabelProblem> check_rules(const Label& label, const ServiceSpec&) {
  return policy::find_misread_rules(label.first, label.second);
}

Status read_policy_mode(const Label& label, const ServiceSpec&, ServiceLabels& out) {
  out.policy.audit = label.second == "audit";
  return valid_if(out.policy.audit || label.second == "enforce");
}

bool is_floating_candidate(const Ip& address) {
  if (address.is_loopback() || address.is_multicast() || address.is_link_local()) return false;
  // The other addresses that begin with these bytes are reserved, or map IPv4 into IPv6.
  const uint8_t first = address.bytes().front();
  return first != 0 && (address.is_v6() || first < 240);
}

Status read_floating(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  std::vector<Ip> addresses;
  for (const std::string_view typed : split(label.second, ',')) {
    const std::string_view item = trimmed_item(typed);
    const Result<Ip> address = Ip::parse(item);
    if (!address || !is_floating_candidate(*address)) {
      return invalid_argument(quote_input(item) + " is not a unicast address for a LAN");
    }
    addresses.push_back(*address);
  }
  std::ranges::sort(addresses);
  addresses.erase(std::unique(addresses.begin(), addresses.end()), addresses.end());
  SHOAL_TRY(valid_if(addresses.size() <= kMaxFloatingAddresses));
  if (std::ranges::count(spec.ports, PublishMode::kIngress, &ServicePort::mode) != 0) {
    out.floating = std::move(addresses);
  }
  return ok_status();
}

std::optional<LabelProblem> check_floating(const Label&, const ServiceSpec& spec) {
  if (std::ranges::count(spec.ports, PublishMode::kIngress, &ServicePort::mode) != 0) return {};
  return LabelProblem{"label shoal.floating needs a port that is published with mode=ingress",
                      "publish a port, or remove the label"};
}

Status read_traffic(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  out.prefers_local = label.second == "local" && spec.endpoint_mode == EndpointMode::kVip;
  return valid_if(label.second == "local" || label.second == "cluster");
}

Status read_affinity(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  out.client_affinity = label.second == "client" && spec.endpoint_mode == EndpointMode::kVip;
  return valid_if(label.second == "client" || label.second == "none");
}

std::optional<LabelProblem> check_balanced(const Label& label, const ServiceSpec& spec) {
  const bool is_default = label.second == "cluster" || label.second == "none";
  if (is_default || spec.endpoint_mode == EndpointMode::kVip) return std::nullopt;
  return LabelProblem{"label " + label.first +
                          " does not apply with endpoint mode dnsrr, in which clients choose a "
                          "task themselves",
                      "use endpoint mode vip, or remove the label"};
}

// Returns the port of a key such as "shoal.publish.8090.ip", or 0 for any other key.
uint16_t port_of_bind_label(std::string_view key) {
  if (!key.starts_with(kBindPrefix)) return 0;
  key.remove_prefix(kBindPrefix.size());
  if (key.starts_with('0')) return 0;
  const uint16_t port = consume_number<uint16_t>(key).value_or(0);
  return key == kBindSuffix ? port : 0;
}

std::optional<LabelProblem> check_bind(const Label& label, const ServiceSpec& spec) {
  const uint16_t number = port_of_bind_label(label.first);
  const Ip address = *Ip::parse(label.second);
  const std::string subject = "label " + label.first;
  bool published = false;
  for (const ServicePort& port : spec.ports) {
    if (port.published != number) continue;
    published = true;
    if (port.address && *port.address != address) {
      return LabelProblem{subject + " conflicts with the port's own address " + port.address->str(),
                          "remove one of the two"};
    }
    if (port.mode == PublishMode::kIngress && address.is_v6() && address.is_loopback()) {
      return LabelProblem{subject + " cannot bind an ingress port to ::1",
                          "use 127.0.0.1, or publish with mode=host"};
    }
  }
  if (published) return std::nullopt;
  return LabelProblem{subject + " names a port that the service does not publish",
                      "write the published port, not the target port, or remove the label"};
}

Status read_bind(const Label& label, const ServiceSpec& spec, ServiceLabels& out) {
  const Result<Ip> address = Ip::parse(label.second);
  SHOAL_TRY(valid_if(address && !address->is_multicast()));
  if (!check_bind(label, spec)) out.bind_addresses[port_of_bind_label(label.first)] = *address;
  return ok_status();
}

Status read_runtime_label(const Label& label, const ServiceSpec&, ServiceLabels& out) {
  SHOAL_TRY(valid_if(check_runtime_name(label.second).ok()));
  out.runtime = label.second;
  return ok_status();
}

Status read_schedule(const Label& label, const ServiceSpec&, ServiceLabels&) {
  SHOAL_TRY(Cron::parse(label.second));
  return ok_status();
}

std::optional<LabelProblem> check_schedule(const Label&, const ServiceSpec& spec) {
  if (is_job_spec(spec)) return std::nullopt;
  return LabelProblem{"label shoal.schedule applies only to a job",
                      "use the mode replicated-job or global-job, or remove the label"};
}

struct LabelRow {
  const char* key;
  const char* valid_values;
  // Returns an error for an invalid value, which must have no effect.
  Status (*read)(const Label& label, const ServiceSpec& spec, ServiceLabels& out);
  // Compares a valid value with the rest of the spec.
  std::optional<LabelProblem> (*check)(const Label& label, const ServiceSpec& spec) = nullptr;
};

constexpr LabelRow kLabelRows[] = {
    {kStableLabel, "true or false", read_stable, check_stable},
    {kReleaseLabel, "task IDs of at least 12 characters, separated by commas", read_release},
    {kDataNodesLabel, "SLOT=NODE with a full node ID, once for each slot, separated by commas",
     read_data_nodes, check_has_slots},
    {kHostnamesLabel, "SLOT=NAME with a lower-case hostname without dots, separated by commas",
     read_hostnames, check_has_slots},
    {kReservedNamesLabel, "at most 200 DNS names, separated by commas", read_reserved_names},
    {policy::kInLabel, "a list such as \"api:5432, self, container:backup\", or none",
     read_rules<policy::parse_in_rules, &PolicyText::in>, check_rules},
    {policy::kOutLabel, "a list such as \"192.0.2.0/24:53/udp, internet:443\", or none",
     read_rules<policy::parse_out_rules, &PolicyText::out>, check_rules},
    {policy::kPublishedLabel, "a list such as \"192.0.2.0/24:8080, [2001:db8::/32]\", or none",
     read_rules<policy::parse_published_rules, &PolicyText::published>, check_rules},
    {policy::kModeLabel, "audit or enforce", read_policy_mode},
    {kFloatingLabel, "at most 16 IP addresses without a prefix length, separated by commas",
     read_floating, check_floating},
    {kTrafficLabel, "local or cluster", read_traffic, check_balanced},
    {kAffinityLabel, "client or none", read_affinity, check_balanced},
    {kBindLabel, "one IP address of the nodes, such as 127.0.0.1", read_bind, check_bind},
    {kRuntimeLabel, "the name of an OCI runtime, such as crun or nvidia", read_runtime_label},
    {kScheduleLabel, "a cron expression in UTC, such as \"30 2 * * *\"", read_schedule,
     check_schedule},
};

const LabelRow* find_label_row(std::string_view key) {
  if (key == kBindLabel) return nullptr;
  if (port_of_bind_label(key) != 0) key = kBindLabel;
  for (const LabelRow& row : kLabelRows) {
    if (key == row.key) return &row;
  }
  return nullptr;
}

// These labels keep a workload closed, or with its data.
bool is_like_protective_key(const std::string& key) {
  const std::string name = words_after_shoal(key);
  if (name.empty()) return false;
  const std::string before_port = name.substr(0, name.find_first_of("0123456789"));
  return is_like_policy_key(key) || name.starts_with("stable") || is_typo_of(name, "stable") ||
         is_typo_of(name, "datanodes") || is_typo_of(before_port, "publish") ||
         (name.starts_with("publish") && (name != before_port || name.ends_with("ip")));
}

bool is_shoal_key(const std::string& key) {
  return key.starts_with(kLabelPrefix) || is_like_protective_key(key);
}

// A workload must not look protected when it is open, so some typos are refused.
LabelProblem unknown_label(const std::string& key, const std::string& valid) {
  return {"unknown label " + printable(key), "remove or correct it; valid labels: " + valid,
          is_like_policy_key(key)};
}

LabelProblem unknown_label(const std::string& key) {
  if (key == kUpdateLabel) {
    return {"label " + key + " has no effect on a service", "set it on the secret or config",
            false};
  }
  LabelProblem out = unknown_label(key, join(kLabelRows, ", ", &LabelRow::key));
  out.refused = is_like_protective_key(key) || key.starts_with(kBindPrefix);
  return out;
}

std::optional<LabelProblem> label_problem(const Label& label, const ServiceSpec& spec) {
  const auto& [key, value] = label;
  const LabelRow* const row = find_label_row(key);
  if (row == nullptr) return unknown_label(key);
  ServiceLabels unused;
  if (const Status read = row->read(label, spec, unused); !read) {
    const std::string& reason = read.error().message;
    return LabelProblem{reason.empty()
                            ? "invalid value \"" + printable(value) + "\" for label " + key
                            : "invalid label " + key + ": " + reason,
                        std::string("use ") + row->valid_values};
  }
  return row->check == nullptr ? std::nullopt : row->check(label, spec);
}

ServiceLabels read_labels(const Labels& labels, const ServiceSpec& spec) {
  ServiceLabels out;
  for (auto label = labels.lower_bound(std::string(kLabelPrefix));
       label != labels.end() && label->first.starts_with(kLabelPrefix); ++label) {
    const LabelRow* const row = find_label_row(label->first);
    if (row != nullptr) (void)row->read(*label, spec, out);
  }
  return out;
}

}  // namespace

bool ServiceLabels::releases(const TaskId& task) const {
  return std::ranges::any_of(
      released, [&](const std::string& prefix) { return task.view().starts_with(prefix); });
}

ServiceLabels parse_service_labels(const ServiceSpec& spec) {
  return read_labels(spec.labels, spec);
}

ServiceLabels parse_slot_labels(const ServiceSpec& spec) {
  ServiceLabels out;
  for (const char* key : {kStableLabel, kReleaseLabel}) {
    const auto label = spec.labels.find(key);
    if (label != spec.labels.end()) (void)find_label_row(key)->read(*label, spec, out);
  }
  return out;
}

std::string labelled_hostname(const ServiceSpec& spec, uint32_t slot) {
  const auto label = spec.labels.find(kHostnamesLabel);
  ServiceLabels out;
  if (label == spec.labels.end() || !read_hostnames(*label, spec, out)) return "";
  return out.hostnames[slot];
}

std::optional<Cron> parse_schedule(const ServiceSpec& spec) {
  const auto label = spec.labels.find(kScheduleLabel);
  if (!is_job_spec(spec) || label == spec.labels.end()) return std::nullopt;
  const Result<Cron> cron = Cron::parse(label->second);
  return cron ? std::optional(*cron) : std::nullopt;
}

std::vector<ServicePort> with_port_labels(std::vector<ServicePort> ports,
                                          const ServiceLabels& labels) {
  for (ServicePort& port : ports) {
    if (labels.prefers_local && port.mode == PublishMode::kIngress) port.prefer_local = true;
    const auto bound = labels.bind_addresses.find(port.published);
    if (bound != labels.bind_addresses.end()) port.address = bound->second;
  }
  return ports;
}

std::vector<LabelProblem> find_label_problems(const ServiceSpec& spec,
                                              const Labels& container_labels) {
  std::vector<LabelProblem> out;
  for (const Label& label : spec.labels) {
    if (!is_shoal_key(label.first)) continue;
    if (auto problem = label_problem(label, spec)) out.push_back(*std::move(problem));
  }
  for (const auto& [key, value] : container_labels) {
    const auto own = spec.labels.find(key);
    const bool repeated = own != spec.labels.end() && own->second == value;
    if (!is_shoal_key(key) || repeated) continue;
    if (find_label_row(key) != nullptr) {
      out.push_back({"label " + key + " has no effect on " +
                         (is_like_policy_key(key) ? "the containers of a service" : "a container"),
                     "set it on the service, with --label or under deploy.labels in a stack file"});
    } else {
      out.push_back(unknown_label(key));
    }
  }
  return out;
}

PolicyText parse_container_policy(const Labels& labels) { return read_labels(labels, {}).policy; }

std::vector<LabelProblem> find_container_label_problems(const Labels& labels) {
  std::vector<LabelProblem> out;
  for (const Label& label : labels) {
    const std::string& key = label.first;
    const bool known = find_label_row(key) != nullptr;
    if (key == kMultiHostLabel) {
      if (label.second == "true" || label.second == "false") continue;
      out.push_back({"invalid value \"" + printable(label.second) + "\" for label " + key,
                     "use true or false", false});
    } else if (!is_like_policy_key(key)) {
      if (!known) continue;
      out.push_back({"label " + key + " has no effect on a standalone container",
                     "set it on a service", false});
    } else if (!known) {
      out.push_back(unknown_label(
          key, "shoal.allow.in, shoal.allow.out, shoal.allow.published, shoal.policy"));
    } else if (auto problem = label_problem(label, {})) {
      out.push_back(*std::move(problem));
    } else if (key == policy::kInLabel &&
               std::ranges::count(
                   *policy::parse_in_rules(policy::with_lowercase_protocols(label.second)),
                   policy::PeerKind::kSelf, &policy::PeerRule::kind) != 0) {
      out.push_back({"the rule self in label " + key + " applies only to a service",
                     "name the other containers with container:NAME"});
    }
  }
  return out;
}

bool has_rolling_updates(const Labels& file_labels) {
  const auto found = file_labels.find(kUpdateLabel);
  return found != file_labels.end() && found->second == kRolling;
}

std::vector<LabelProblem> find_file_label_problems(const Labels& file_labels) {
  std::vector<LabelProblem> out;
  for (const auto& [key, value] : file_labels) {
    if (!key.starts_with(kLabelPrefix)) continue;
    if (key != kUpdateLabel) {
      out.push_back(unknown_label(key, kUpdateLabel));
    } else if (value != kRolling) {
      out.push_back({"invalid value \"" + printable(value) + "\" for label " + key,
                     "use rolling, or remove the label"});
    }
  }
  return out;
}

}  // namespace shoal::manager

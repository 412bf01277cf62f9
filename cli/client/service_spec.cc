#include "cli/client/service_spec.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <functional>
#include <iostream>

#include "base/runtime/duration.h"
#include "model/settings/file_uses.h"
#include "model/settings/option_values.h"
#include "model/spec/service_defaults.h"

namespace shoal::cli {
namespace {

using Texts = google::protobuf::RepeatedPtrField<std::string>;
using Networks = google::protobuf::RepeatedPtrField<services::NetworkUse>;

// The same bytes for the same spec: others would be another revision.
std::string bytes_of(const containers::ContainerSpec& spec) {
  std::string out;
  google::protobuf::io::StringOutputStream stream(&out);
  google::protobuf::io::CodedOutputStream coded(&stream);
  coded.SetSerializationDeterministic(true);
  spec.SerializeToCodedStream(&coded);
  coded.Trim();
  return out;
}

template <typename List, typename Wanted>
void remove_if(List& list, Wanted wanted) {
  list.erase(std::remove_if(list.begin(), list.end(), wanted), list.end());
}

// Keeps each entry once.
void change_list(const ListFlag& flag, Texts& list) {
  const auto drop = [&](const std::string& text) {
    remove_if(list, [&](const std::string& item) { return item == text; });
  };
  for (const std::string& text : flag.remove) drop(text);
  for (const std::string& text : flag.add) {
    drop(text);
    *list.Add() = text;
  }
}

template <typename Map>
void change_map(const ListFlag& flag, Map& map) {
  for (const std::string& text : flag.remove) map.erase(text);
  for (const std::string& text : flag.add) {
    const size_t equals = text.find('=');
    map[text.substr(0, equals)] = equals == text.npos ? "" : text.substr(equals + 1);
  }
}

Status put_time(const std::string& text, const std::function<void(int64_t)>& put) {
  if (!text.empty()) put(SHOAL_TRY(parse_duration(text)).count());
  return ok_status();
}

// NETWORK, or name=NETWORK,alias=NAME,driver-opt=KEY=VALUE
Result<services::NetworkUse> network_of(const std::string& text) {
  services::NetworkUse out;
  if (text.find('=') == text.npos) {
    out.set_network_id(text);
    return out;
  }
  const auto take = [&](std::string_view key, const std::string& value) -> Result<bool> {
    if (key == "name") {
      out.set_network_id(value);
    } else if (key == "alias") {
      out.add_aliases(value);
    } else if (key == "driver-opt") {
      const size_t second = value.find('=');
      (*out.mutable_driver_options())[value.substr(0, second)] =
          second == value.npos ? "" : value.substr(second + 1);
    } else {
      return false;
    }
    return true;
  };
  SHOAL_TRY(
      for_each_field(text, "expected name=NETWORK, alias=NAME or driver-opt=KEY=VALUE", take));
  return out;
}

// "host" and "none" are no networks of the cluster, but what a container has in their place; on
// "bridge" it is when nothing is said.
Status change_networks(const ListFlag& flag, Networks& networks, std::string& mode) {
  for (const std::string& id : flag.remove) {
    if (id == mode) mode.clear();
    remove_if(networks, [&](const auto& use) { return use.network_id() == id; });
  }
  std::string alone;
  for (const std::string& text : flag.add) {
    if (text == "bridge" || text == "host" || text == "none") {
      const std::string& other = mode.empty() ? alone : mode;
      if (!other.empty() && other != text) {
        return invalid_argument("conflicting options: network " + other +
                                " cannot be combined with network " + text +
                                ": remove one of them");
      }
      (text == "bridge" ? alone : mode) = text;
      continue;
    }
    services::NetworkUse use = SHOAL_TRY(network_of(text));
    remove_if(networks, [&](const auto& other) { return other.network_id() == use.network_id(); });
    *networks.Add() = std::move(use);
  }
  if (!mode.empty()) alone = mode;
  if (alone.empty() || networks.empty()) return ok_status();
  return invalid_argument("conflicting options: network " + alone +
                          " cannot be combined with other networks");
}

Status change_update(const UpdateFlags& flags, services::UpdateConfig& config) {
  using services::UpdateConfig;
  if (flags.parallelism) config.set_parallelism(*flags.parallelism);
  SHOAL_TRY(put_time(flags.delay, [&](int64_t time) { config.set_delay(time); }));
  SHOAL_TRY(put_time(flags.monitor, [&](int64_t time) { config.set_monitor(time); }));
  if (!flags.on_failure.empty()) {
    config.set_on_failure(flags.on_failure == "rollback"   ? UpdateConfig::ROLLBACK
                          : flags.on_failure == "continue" ? UpdateConfig::CONTINUE
                                                           : UpdateConfig::PAUSE);
  }
  if (flags.most_failures) config.set_most_failures(*flags.most_failures);
  if (!flags.order.empty()) config.set_start_first(flags.order == "start-first");
  return ok_status();
}

Status change_restart(const ServiceFlags& flags, services::Restart& restart) {
  if (!flags.restart_condition.empty()) {
    restart.set_condition(flags.restart_condition == "none"         ? services::Restart::NONE
                          : flags.restart_condition == "on-failure" ? services::Restart::ON_FAILURE
                                                                    : services::Restart::ANY);
  }
  if (flags.restart_most_attempts) restart.set_most_attempts(*flags.restart_most_attempts);
  SHOAL_TRY(put_time(flags.restart_delay, [&](int64_t time) { restart.set_delay(time); }));
  return put_time(flags.restart_window, [&](int64_t time) { restart.set_window(time); });
}

Status change_placement(const ServiceFlags& flags, services::TaskSpec& task) {
  services::Placement& placement = *task.mutable_placement();
  change_list(flags.constraints, *placement.mutable_constraints());
  ListFlag spread = flags.preferences;
  constexpr std::string_view kSpread = "spread=";
  for (auto* texts : {&spread.add, &spread.remove}) {
    for (std::string& text : *texts) {
      if (!text.starts_with(kSpread)) {
        return invalid_argument("invalid placement preference \"" + text +
                                "\": expected spread=node.labels.NAME");
      }
      text.erase(0, kSpread.size());
    }
  }
  change_list(spread, *placement.mutable_spread());
  if (flags.most_per_node) placement.set_most_per_node(*flags.most_per_node);
  if (!flags.reserve_cpu.empty()) {
    task.set_reserved_nano_cpus(SHOAL_TRY(parse_cpus("--reserve-cpu", flags.reserve_cpu)));
  }
  if (!flags.reserve_memory.empty()) {
    task.set_reserved_memory(SHOAL_TRY(parse_bytes(flags.reserve_memory)));
  }
  return ok_status();
}

Status check_mode(const ServiceFlags& flags, const services::ServiceSpec& spec) {
  const bool global = spec.mode() == services::GLOBAL || spec.mode() == services::GLOBAL_JOB;
  const bool job = spec.mode() == services::REPLICATED_JOB || spec.mode() == services::GLOBAL_JOB;
  if (global && flags.replicas) {
    return invalid_argument(
        "replicas can only be used with replicated or replicated-job mode: a global service runs "
        "one task per node");
  }
  if (job && (flags.update.given() || flags.rollback.given())) {
    return invalid_argument(
        "update and rollback configuration is not supported for jobs: remove the --update-* and "
        "--rollback-* flags");
  }
  return ok_status();
}

}  // namespace

services::ServiceSpec new_service(const std::string& name, const std::string& mode) {
  services::ServiceSpec spec =
      default_service_spec(mode == "global"           ? services::GLOBAL
                           : mode == "replicated-job" ? services::REPLICATED_JOB
                           : mode == "global-job"     ? services::GLOBAL_JOB
                                                      : services::REPLICATED);
  spec.set_name(name);
  return spec;
}

Status apply_flags(const ServiceFlags& flags, services::ServiceSpec& spec) {
  SHOAL_TRY(check_mode(flags, spec));
  services::TaskSpec& task = *spec.mutable_task();
  if (!flags.image.empty()) {
    task.set_image(flags.image);
    task.clear_image_digest();
    task.mutable_placement()->clear_platforms();
  }
  if (flags.replicas) spec.set_replicas(*flags.replicas);
  if (flags.most_concurrent) spec.set_most_concurrent(*flags.most_concurrent);
  if (!flags.endpoint_mode.empty()) {
    spec.set_endpoint_mode(flags.endpoint_mode == "dnsrr" ? services::DNSRR : services::VIP);
  }
  if (flags.client_affinity) spec.set_client_affinity(*flags.client_affinity);
  change_map(flags.labels, *spec.mutable_labels());
  SHOAL_TRY(change_placement(flags, task));
  SHOAL_TRY(change_files(flags.secrets, services::SECRET, task));
  SHOAL_TRY(change_files(flags.configs, services::CONFIG, task));
  SHOAL_TRY(change_restart(flags, *task.mutable_restart()));
  SHOAL_TRY(change_update(flags.update, *spec.mutable_update()));
  SHOAL_TRY(change_update(flags.rollback, *spec.mutable_rollback()));
  SHOAL_TRY(change_ports(flags.ports, *spec.mutable_ports()));

  containers::ContainerSpec container = SHOAL_TRY(container_of(task));
  // An empty section and a missing one must not count as different revisions.
  container.mutable_names();
  container.mutable_resources();
  container.mutable_health();
  const std::string before = bytes_of(container);
  if (flags.args) container.mutable_command()->Assign(flags.args->begin(), flags.args->end());
  settings::Warnings warnings;
  SHOAL_TRY(settings::container_table().apply_flags(flags.container, container, warnings));
  for (const std::string& warning : warnings) std::cerr << "WARNING: " << warning << "\n";
  SHOAL_TRY(
      change_networks(flags.networks, *task.mutable_networks(), *container.mutable_network_mode()));
  std::string bytes = bytes_of(container);
  if (bytes != before) task.set_container(std::move(bytes));
  return ok_status();
}

}  // namespace shoal::cli

#include "model/settings/service_codecs.h"

#include <algorithm>

#include "base/codec/text.h"
#include "model/registry.h"
#include "model/settings/container_codecs.h"
#include "model/settings/option_values.h"

namespace shoal::settings {
namespace {

constexpr char kOnlyWindows[] = "it applies only to Windows";

Value write_service_image(const Writing& writing) {
  const services::TaskSpec& task = service_in(writing.message).task();
  return manager::pinned_image(task.image(), task.image_digest());
}

Status read_preferences(const Reading& reading) {
  for (const JsonInput& preference : reading.in.items()) {
    const JsonInput descriptor = preference["Spread"]["SpreadDescriptor"];
    const std::string label = to_lowercase(descriptor.string());
    if (label.starts_with("node.labels.") || label.starts_with("engine.labels.")) {
      services::TaskSpec& task = *service_in(reading.message).mutable_task();
      task.mutable_placement()->add_spread(descriptor.string());
    } else {
      warn_of_ignored(descriptor, "expected node.labels.NAME", reading.warnings);
    }
  }
  return ok_status();
}

Value write_preferences(const Writing& writing) {
  Value out = Value::array();
  for (const std::string& label : service_in(writing.message).task().placement().spread()) {
    out.push(Value::object({{"Spread", Value::object({{"SpreadDescriptor", label}})}}));
  }
  return out;
}

Status edit_preferences(const ListFlag& flag, Message& message) {
  auto& spread = *service_in(message).mutable_task()->mutable_placement()->mutable_spread();
  for (const auto* texts : {&flag.remove, &flag.add}) {
    for (const std::string& text : *texts) {
      if (!text.starts_with("spread=")) {
        return invalid_argument("invalid placement preference \"" + text +
                                "\": expected spread=node.labels.NAME");
      }
      spread.erase(std::remove(spread.begin(), spread.end(), pair_value(text)), spread.end());
      if (texts == &flag.add) spread.Add(pair_value(text));
    }
  }
  return ok_status();
}

Status read_platforms(const Reading& reading) {
  for (const JsonInput& platform : reading.in.items()) {
    service_in(reading.message)
        .mutable_task()
        ->mutable_placement()
        ->add_platforms(platform["OS"].string() + "/" + platform["Architecture"].string());
  }
  return ok_status();
}

// Docker's Platform has no variant, so that field appears only when the image names one.
Value write_platforms(const Writing& writing) {
  Value out = Value::array();
  for (const std::string& text : service_in(writing.message).task().placement().platforms()) {
    const size_t first = std::min(text.find('/'), text.size());
    const std::string rest = text.substr(std::min(first + 1, text.size()));
    const size_t second = rest.find('/');
    Value platform =
        Value::object({{"Architecture", rest.substr(0, second)}, {"OS", text.substr(0, first)}});
    if (second != std::string::npos) platform.set("Variant", rest.substr(second + 1));
    out.push(std::move(platform));
  }
  return out;
}

Status read_network_uses(const Reading& reading) {
  const std::vector<JsonInput> items = reading.in.items();
  for (const JsonInput& item : items) {
    services::NetworkUse& use = *service_in(reading.message).mutable_task()->add_networks();
    use.set_network_id(item["Target"].string());
    std::vector<std::string> aliases = item["Aliases"].strings();
    // `docker stack deploy` adds the service's short name to every network, also to these.
    if (is_predefined_network(use.network_id())) {
      if (items.size() == 1) continue;
      reading.in.reject("network " + use.network_id() + " excludes other networks");
    }
    use.mutable_aliases()->Assign(aliases.begin(), aliases.end());
    for (const auto& [key, value] : item["DriverOpts"].members()) {
      if (key.starts_with("com.docker.network.endpoint.")) {
        (*use.mutable_driver_options())[key] = value.string();
      } else {
        warn_of_ignored(value, "the overlay driver has no such option", reading.warnings);
      }
    }
  }
  return ok_status();
}

Value write_network_uses(const Writing& writing) {
  Value out = Value::array();
  for (const services::NetworkUse& use : service_in(writing.message).task().networks()) {
    Value item = Value::object({{"Target", use.network_id()}});
    if (!is_predefined_network(use.network_id())) {
      item.set("Aliases", texts_value(use.aliases()));
      item.set("DriverOpts", pairs_value(use.driver_options()));
    }
    out.push(std::move(item));
  }
  return out;
}

// NETWORK, or name=NETWORK,alias=NAME,driver-opt=KEY=VALUE
Result<services::NetworkUse> parse_network_use(const std::string& text) {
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
      (*out.mutable_driver_options())[pair_key(value)] = pair_value(value);
    } else {
      return false;
    }
    return true;
  };
  SHOAL_TRY(
      for_each_field(text, "expected name=NETWORK, alias=NAME or driver-opt=KEY=VALUE", take));
  const bool has_options = !out.aliases().empty() || !out.driver_options().empty();
  if (!has_options || !is_predefined_network(out.network_id())) return out;
  return invalid_argument("network " + out.network_id() +
                          " takes no aliases or driver options: remove them, or use an overlay");
}

Status edit_network_uses(const ListFlag& flag, Message& message) {
  auto& networks = *service_in(message).mutable_task()->mutable_networks();
  const auto drop = [&networks](const std::string& id) {
    erase_where(networks, [&id](const auto& use) { return use.network_id() == id; });
  };
  for (const std::string& id : flag.remove) drop(id);
  for (const std::string& text : flag.add) {
    services::NetworkUse use = SHOAL_TRY(parse_network_use(text));
    drop(use.network_id());
    networks.Add(std::move(use));
  }
  return ok_status();
}

Value write_force_update(const Writing& writing) {
  const services::ServiceSpec& spec = service_in(writing.message);
  return spec.task().force() - spec.force_offset();
}

bool is_global(const services::ServiceSpec& spec) {
  return spec.mode() == services::GLOBAL || spec.mode() == services::GLOBAL_JOB;
}

Status read_service_mode(const Reading& reading) {
  const JsonInput& in = reading.in;
  services::ServiceSpec& out = service_in(reading.message);
  if (in.members().size() > 1) in.reject("must specify only one service mode");
  out.set_replicas(in["Replicated"]["Replicas"].uint32());
  if (in["Global"].present()) {
    out.set_mode(services::GLOBAL);
  } else if (in["GlobalJob"].present()) {
    out.set_mode(services::GLOBAL_JOB);
  } else if (const JsonInput job = in["ReplicatedJob"]; job.present()) {
    out.set_mode(services::REPLICATED_JOB);
    out.set_most_concurrent(job["MaxConcurrent"].uint32());
    out.set_replicas(job["TotalCompletions"].uint32());
  }
  return ok_status();
}

Value write_service_mode(const Writing& writing) {
  const services::ServiceSpec& spec = service_in(writing.message);
  if (is_global(spec)) {
    return Value::object({{is_job(spec) ? "GlobalJob" : "Global", Value::object({})}});
  }
  if (!is_job(spec)) {
    return Value::object({{"Replicated", Value::object({{"Replicas", spec.replicas()}})}});
  }
  const uint32_t limit = spec.most_concurrent() != 0 ? spec.most_concurrent() : spec.replicas();
  return Value::object({{"ReplicatedJob", Value::object({{"MaxConcurrent", limit},
                                                         {"TotalCompletions", spec.replicas()}})}});
}

Status set_service_mode(const FlagValue& value) {
  SHOAL_TRY(kChoice.add(value));
  if (is_global(service_in(value.message))) service_in(value.message).clear_replicas();
  return ok_status();
}

Status set_replicas(const FlagValue& value) {
  if (!is_global(service_in(value.message))) return set_flag_count(value);
  return invalid_argument(
      "replicas can only be used with replicated or replicated-job mode: a global service runs "
      "one task per node");
}

Status read_parallelism(const Reading& reading) {
  if (!reading.in.present()) return ok_status();
  reading.field.set(reading.message, std::min<uint64_t>(reading.in.uint64(), UINT32_MAX));
  return ok_status();
}

// The API accepts "rollback" also for a rollback, where the flag does not.
Status read_failure_action(const Reading& reading) {
  reading.field.set(reading.message, read_choice(reading.in, "pause continue rollback"));
  return ok_status();
}

Value write_failure_action(const Writing& writing) {
  const bool rolls_back = integer_of(write_plain(writing)) == services::UpdateConfig::ROLLBACK;
  return rolls_back ? "rollback" : kChoice.write(writing);
}

// A job has no DNS name in either mode.
Status read_endpoint_mode(const Reading& reading) {
  SHOAL_TRY(kChoice.read(reading));
  if (is_job(service_in(reading.message))) service_in(reading.message).clear_endpoint_mode();
  return ok_status();
}

Value write_choice(const Writing& writing) { return kChoice.write(writing); }
Status set_choice(const FlagValue& value) { return kChoice.add(value); }

Status read_windows_only(const Reading& reading) {
  if (reading.in.string() != "default") warn_of_ignored(reading.in, kOnlyWindows, reading.warnings);
  return ok_status();
}

Status refuse_windows_only(const FlagValue& value) {
  if (value.setting.choices != nullptr && value.text == "default") return ok_status();
  return invalid_argument(value.flag + " is not supported: " + kOnlyWindows);
}

Status read_old_networks(const Reading& reading) {
  warn_of_ignored(reading.in, "TaskTemplate.Networks takes precedence", reading.warnings);
  return ok_status();
}

Status read_task_runtime(const Reading& reading) {
  if (reading.in.string() != "container") {
    reading.in.reject("unsupported runtime: Shoal runs only containers");
  }
  return ok_status();
}

}  // namespace

constexpr Codec kServiceImage{read_plain, write_service_image};
constexpr Codec kPreferences{.read = read_preferences,
                             .write = write_preferences,
                             .flag_kind = FlagKind::kList,
                             .edit = edit_preferences};
constexpr Codec kPlatforms{read_platforms, write_platforms};
constexpr Codec kNetworkUses{.read = read_network_uses,
                             .write = write_network_uses,
                             .flag_kind = FlagKind::kList,
                             .edit = edit_network_uses};
constexpr Codec kForceUpdate{read_plain, write_force_update};
constexpr Codec kServiceMode{read_service_mode, write_service_mode, FlagKind::kValue,
                             set_service_mode};
constexpr Codec kReplicas{.flag_kind = FlagKind::kCount, .add = set_replicas};
constexpr Codec kParallelism{read_parallelism, write_plain, FlagKind::kCount, set_flag_count};
constexpr Codec kFailureAction{read_failure_action, write_failure_action, FlagKind::kValue,
                               set_choice};
constexpr Codec kEndpointMode{read_endpoint_mode, write_choice, FlagKind::kValue, set_choice};
constexpr Codec kWindowsOnly{.read = read_windows_only, .add = refuse_windows_only};
constexpr Codec kOldNetworks{read_old_networks};
constexpr Codec kTaskRuntime{read_task_runtime};

void warn_of_ignored(const JsonInput& in, std::string_view why, Warnings& warnings) {
  if (in.has_value()) warnings.push_back(in.path() + " is ignored: " + std::string(why));
  in.value();
}

}  // namespace shoal::settings

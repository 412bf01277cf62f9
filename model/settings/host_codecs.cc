// The codecs of a container's limits, and of its access to the host.
#include "base/types/strings.h"
#include "model/container/protected_paths.h"
#include "model/placement/runtime.h"
#include "model/settings/access_flags.h"
#include "model/settings/container_codecs.h"
#include "model/settings/container_values.h"
#include "model/spec/runtime.h"

namespace shoal::settings {
namespace {

// As in Docker, a memory limit implies as much swap.
Value write_memory_swap(const Writing& writing) {
  const containers::Resources& limits = spec_of(writing.message).resources();
  const bool given = limits.memory_swap() != 0 || limits.memory() > INT64_MAX / 2;
  return given ? limits.memory_swap() : 2 * limits.memory();
}

Status set_memory_swap(const FlagValue& value) {
  return value.text == "-1" ? set_flag_integer(value) : set_flag_bytes(value);
}

// A limit of zero or less means "unlimited". A spec writes that as 0, and an update as -1.
Status read_pids_limit(const Reading& reading) {
  if (!reading.in.present()) return ok_status();
  const int64_t unlimited = reading.form == Form::kUpdate ? -1 : 0;
  reading.field.set(reading.message, reading.in.int64() > 0 ? reading.in.int64() : unlimited);
  return ok_status();
}

Status set_pids_limit(const FlagValue& value) {
  SHOAL_TRY(set_flag_integer(value));
  if (integer_of(value.field.get(value.message)) > 0) return ok_status();
  value.field.set(value.message, value.all.scope == FlagScope::kUpdate ? -1 : 0);
  return ok_status();
}

Status read_ulimits(const Reading& reading) {
  for (const JsonInput& item : reading.in.items()) {
    containers::Ulimit& limit = *spec_of(reading.message).add_ulimits();
    limit.set_name(item["Name"].string());
    limit.set_soft(item["Soft"].int64());
    limit.set_hard(item["Hard"].int64());
  }
  return ok_status();
}

Value write_ulimits(const Writing& writing) {
  Value out = Value::array();
  for (const containers::Ulimit& limit : spec_of(writing.message).ulimits()) {
    out.push(
        Value::object({{"Name", limit.name()}, {"Soft", limit.soft()}, {"Hard", limit.hard()}}));
  }
  return out;
}

Status remove_ulimit(const FlagValue& value) {
  erase_where(*spec_of(value.message).mutable_ulimits(),
              [&](const auto& limit) { return limit.name() == pair_key(value.text); });
  return ok_status();
}

Status add_ulimit(const FlagValue& value) {
  containers::Ulimit limit = SHOAL_TRY(parse_ulimit(value.text));
  SHOAL_TRY(remove_ulimit(value));
  *spec_of(value.message).add_ulimits() = std::move(limit);
  return ok_status();
}

// Adds a capability to the row's list and removes it from the other, however it is spelled there.
Status move_capability(const FlagValue& value) {
  const auto plain = [](const std::string& name) {
    const std::string lower = to_lowercase(name);
    return lower.starts_with("cap_") ? lower.substr(4) : lower;
  };
  const auto same = [&](const std::string& item) { return plain(item) == plain(value.text); };
  erase_where(*spec_of(value.message).mutable_cap_add(), same);
  erase_where(*spec_of(value.message).mutable_cap_drop(), same);
  return add_flag_entry(value);
}

Status read_devices(const Reading& reading) {
  for (const JsonInput& item : reading.in.items()) {
    containers::Device& device = *spec_of(reading.message).add_devices();
    device.set_host_path(item["PathOnHost"].string());
    device.set_container_path(item["PathInContainer"].string());
    device.set_permissions(item["CgroupPermissions"].string());
  }
  return ok_status();
}

Value write_devices(const Writing& writing) {
  Value out = Value::array();
  for (const containers::Device& device : spec_of(writing.message).devices()) {
    out.push(Value::object({{"PathOnHost", device.host_path()},
                            {"PathInContainer", device.container_path()},
                            {"CgroupPermissions", device.permissions()}}));
  }
  return out;
}

const std::string& path_in_container(const containers::Device& device) {
  return device.container_path().empty() ? device.host_path() : device.container_path();
}

// In an update, a device replaces the one that has its path.
Status add_device(const FlagValue& value) {
  containers::Device device = SHOAL_TRY(parse_device(value.text));
  auto& devices = *spec_of(value.message).mutable_devices();
  const auto same = std::ranges::find(devices, device.container_path(), path_in_container);
  const bool replaces = same != devices.end() && value.all.scope == FlagScope::kServiceUpdate;
  (replaces ? *same : *devices.Add()) = std::move(device);
  return ok_status();
}

Status remove_device(const FlagValue& value) {
  const containers::Device named = SHOAL_TRY(parse_device(value.text));
  erase_where(*spec_of(value.message).mutable_devices(), [&](const containers::Device& device) {
    return path_in_container(device) == named.container_path() || device.host_path() == value.text;
  });
  return ok_status();
}

Status add_security_flag(const FlagValue& value) {
  spec_of(value.message).add_security_options(SHOAL_TRY(inline_seccomp_profile(value.text)));
  return ok_status();
}

bool has_default_paths(const containers::ContainerSpec& spec) {
  return !spec.privileged() &&
         std::ranges::none_of(spec.security_options(),
                              [](const auto& option) { return option.starts_with("systempaths"); });
}

// An empty list differs from none: it is how clients send systempaths=unconfined.
Value write_masked_paths(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  if (spec.has_masked_paths()) return write_plain(writing);
  return has_default_paths(spec) ? texts_value(kMaskedPaths) : Value();
}

Value write_readonly_paths(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  if (spec.has_readonly_paths()) return write_plain(writing);
  return has_default_paths(spec) ? texts_value(kReadOnlyPaths) : Value();
}

Status read_oci_runtime(const Reading& reading) {
  set_runtime(reading.in.string(), spec_of(reading.message));
  return ok_status();
}

Value write_oci_runtime(const Writing& writing) {
  const std::string name = runtime_of(spec_of(writing.message));
  return name.empty() && writing.form != Form::kService ? manager::kStockRuntime : name;
}

Status set_oci_runtime(const FlagValue& value) {
  set_runtime(value.text, spec_of(value.message));
  return ok_status();
}

}  // namespace

constexpr Codec kMemorySwap{read_plain, write_memory_swap, FlagKind::kValue, set_memory_swap};
constexpr Codec kPidsLimit{read_pids_limit, write_plain, FlagKind::kInteger, set_pids_limit};
constexpr Codec kUlimitList{read_ulimits, write_ulimits, FlagKind::kList, add_ulimit,
                            remove_ulimit};
constexpr Codec kCapabilityList{read_plain, write_plain, FlagKind::kList, move_capability};
constexpr Codec kDeviceList{read_devices, write_devices, FlagKind::kList, add_device,
                            remove_device};
constexpr Codec kSecurityOptions{read_plain, write_plain, FlagKind::kList, add_security_flag};
constexpr Codec kMaskedPathList{read_plain, write_masked_paths};
constexpr Codec kReadonlyPathList{read_plain, write_readonly_paths};
constexpr Codec kOciRuntime{read_oci_runtime, write_oci_runtime, FlagKind::kText, set_oci_runtime};

}  // namespace shoal::settings

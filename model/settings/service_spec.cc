#include "model/settings/service_spec.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include "model/settings/container_codecs.h"
#include "model/settings/container_json.h"
#include "model/settings/container_table.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_table.h"

namespace shoal::settings {
namespace {

// Docker accepts limits from the first value, but the kernel enforces none below the second.
constexpr int64_t kMinAcceptedNanoCpus = 1'000'000;
constexpr int64_t kMinEnforcedNanoCpus = 10'000'000;

// The managers know only overlay networks, so "host" and "none" are stored as the container's
// network mode. A task without networks is on the default bridge.
void list_network_mode(const containers::ContainerSpec& container, services::TaskSpec& task) {
  if (container.network_mode().empty()) return;
  task.add_networks()->set_network_id(container.network_mode());
}

// `previous` is the mode that list_network_mode() added.
Status store_network_mode(const std::string& previous, services::TaskSpec& task,
                          containers::ContainerSpec& container) {
  std::vector<std::string> modes;
  erase_where(*task.mutable_networks(), [&](const services::NetworkUse& use) {
    const std::string& id = use.network_id();
    if (!is_predefined_network(id) && (id.empty() || id != previous)) return false;
    modes.push_back(id);
    return true;
  });
  container.set_network_mode(modes.empty() || modes.front() == "bridge" ? "" : modes.front());
  if (modes.empty() || (modes.size() == 1 && task.networks().empty())) return ok_status();
  return invalid_argument(
      "conflicting options: network " + modes.front() + " cannot be combined with " +
      (modes.size() > 1 ? "network " + modes[1] + ": remove one of them" : "other networks"));
}

// Docker accepts these values in a service, and the managers would refuse them.
void correct_container(containers::ContainerSpec& container, Warnings& warnings) {
  // In a stack file, `volumes: [NAME]` is an anonymous volume with the relative target NAME.
  for (containers::Mount& mount : *container.mutable_mounts()) {
    const std::string& target = mount.target();
    if (mount.type() != "volume" || !mount.source().empty() || target.empty() ||
        target.starts_with('/') || target.starts_with("{{")) {
      continue;
    }
    mount.set_target("/" + target);
    warnings.push_back("an anonymous volume has a relative target, and is mounted at " +
                       mount.target().substr(0, 128));
  }
  const int64_t cpus = container.resources().nano_cpus();
  if (cpus < kMinAcceptedNanoCpus || cpus >= kMinEnforcedNanoCpus) return;
  container.mutable_resources()->set_nano_cpus(kMinEnforcedNanoCpus);
  warnings.emplace_back("the CPU limit is raised to the minimum of 0.01 CPUs");
}

Status read_spec(const Value& spec, TranslatedSpec& out) {
  const JsonInput in = SHOAL_TRY(JsonInput::parse(spec.json()));
  SHOAL_TRY(service_table().read(Form::kService, in, out.spec, out.warnings));
  if (!in["TaskTemplate"]["ContainerSpec"].present()) {
    in["TaskTemplate"].reject("a service needs a ContainerSpec");
  }
  SHOAL_TRY(container_table().read(Form::kService, in, out.container, out.warnings));
  correct_container(out.container, out.warnings);
  Status networks = store_network_mode("", *out.spec.mutable_task(), out.container);
  warn_of_unread(in, out.warnings);
  SHOAL_TRY(in.status());
  return networks;
}

}  // namespace

TranslatedSpec translate_spec(const Value& spec) {
  TranslatedSpec out{.spec = default_service_spec()};
  // Every release stores these sections, even if they are empty.
  out.spec.mutable_task()->mutable_placement();
  out.container.mutable_names();
  out.container.mutable_resources();
  out.container.mutable_health();
  out.status = read_spec(spec, out);
  return out;
}

Value complete_spec_value(const services::ServiceSpec& spec,
                          const containers::ContainerSpec& container) {
  Value out;
  if (container.network_mode().empty()) {
    service_table().write(Form::kService, spec, out);
  } else {
    services::ServiceSpec with_mode = spec;
    list_network_mode(container, *with_mode.mutable_task());
    service_table().write(Form::kService, with_mode, out);
  }
  container_table().write(Form::kService, container, out);
  return out;
}

Status apply_service_flags(const TypedFlags& flags, services::ServiceSpec& spec,
                           containers::ContainerSpec& container, Warnings& warnings) {
  const std::string mode = container.network_mode();
  list_network_mode(container, *spec.mutable_task());
  SHOAL_TRY(service_table().apply_flags(flags, spec, warnings));
  for (const auto& [name, values] : flags.values) {
    if (is_job(spec) && (name.starts_with("--update-") || name.starts_with("--rollback-"))) {
      return invalid_argument(
          "update and rollback configuration is not supported for jobs: remove the --update-* and "
          "--rollback-* flags");
    }
  }
  SHOAL_TRY(container_table().apply_flags(flags, container, warnings));
  return store_network_mode(mode, *spec.mutable_task(), container);
}

Result<containers::ContainerSpec> container_of(const services::TaskSpec& task) {
  containers::ContainerSpec spec;
  if (spec.ParseFromString(task.container())) return spec;
  return data_loss(
      "cannot decode the service's container spec: another version of Shoal may have written it");
}

std::string deterministic_bytes(const Message& message) {
  std::string out;
  google::protobuf::io::StringOutputStream stream(&out);
  google::protobuf::io::CodedOutputStream coded(&stream);
  coded.SetSerializationDeterministic(true);
  message.SerializeToCodedStream(&coded);
  coded.Trim();
  return out;
}

}  // namespace shoal::settings

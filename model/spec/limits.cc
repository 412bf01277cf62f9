#include "model/spec/limits.h"

#include <algorithm>
#include <vector>

#include "base/types/format.h"
#include "model/port.h"
#include "model/quote.h"
#include "model/spec/log_config.h"

namespace shoal {
namespace {

using TextList = google::protobuf::RepeatedPtrField<std::string>;

Status check_limit(const std::string& what, size_t count, size_t limit) {
  if (count <= limit) return ok_status();
  return invalid_argument("too many " + what + ": " + std::to_string(count) + " (the limit is " +
                          std::to_string(limit) + ")");
}

// `noun` names one entry. The error shows only the start of an entry, which may hold a secret.
Status check_text_sizes(const std::string& noun, const TextList& list) {
  size_t total = 0;
  for (const std::string& text : list) {
    total += text.size();
    if (text.size() <= kMaxArgumentBytes) continue;
    const std::string name = quote_input(text.substr(0, text.find('=')));
    return check_limit(std::string("bytes in the ").append(noun).append(" ").append(name),
                       text.size(), kMaxArgumentBytes);
  }
  return check_limit("bytes in all " + noun + "s", total, kMaxListBytes);
}

Status check_process_limits(const TextList& env, const TextList& command) {
  SHOAL_TRY(check_limit("environment variables", static_cast<size_t>(env.size()), kMaxVariables));
  SHOAL_TRY(check_text_sizes("environment variable", env));
  return check_text_sizes("argument", command);
}

Status check_label_limits(const google::protobuf::Map<std::string, std::string>& labels) {
  SHOAL_TRY(check_limit("labels", labels.size(), kMaxContainerLabels));
  size_t total = 0;
  for (const auto& [key, value] : labels) total += key.size() + value.size();
  return check_limit("bytes in all labels", total, kMaxListBytes);
}

// Counts each port of a range.
Result<size_t> count_ports(const TextList& mappings) {
  size_t count = 0;
  for (const std::string& text : mappings) count += SHOAL_TRY(parse_port_spec(text)).port.size();
  return count;
}

// Reflection makes the limit apply to lists that are added later, too.
Status check_other_lists(const containers::ContainerSpec& spec) {
  const google::protobuf::Reflection& reflection = *containers::ContainerSpec::GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(spec, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    const std::string& name = field->name();
    const bool own_limit = name == "env" || name == "command" || name == "entrypoint" ||
                           name == "labels" || name == "exposed";
    if (!field->is_repeated() || own_limit) continue;
    const auto count = static_cast<size_t>(reflection.FieldSize(spec, field));
    SHOAL_TRY(check_limit("entries in " + name, count, kMaxListEntries));
  }
  return ok_status();
}

}  // namespace

Status check_container_limits(const containers::ContainerSpec& spec) {
  SHOAL_TRY(check_process_limits(spec.env(), spec.command()));
  SHOAL_TRY(check_text_sizes("entrypoint argument", spec.entrypoint()));
  SHOAL_TRY(check_label_limits(spec.labels()));
  SHOAL_TRY(check_other_lists(spec));
  for (const auto& [key, value] : spec.log_options()) {
    SHOAL_TRY(check_limit("bytes in the log option " + quote_input(key), value.size(),
                          kMaxLogOptionBytes));
  }
  if (is_ignored_log_driver(spec.log_driver())) {
    return invalid_argument(
        format("log driver {} is not supported: use json-file, local, journald, syslog, gelf, "
               "fluentd or none",
               spec.log_driver()));
  }
  SHOAL_TRY(check_new_log_options(log_options_of(spec)));
  for (const containers::Attachment& attachment : spec.networks()) {
    const size_t published = SHOAL_TRY(count_ports(attachment.spec().ports()));
    SHOAL_TRY(check_limit("published ports", published, kMaxContainerPorts));
  }
  const size_t exposed = SHOAL_TRY(count_ports(spec.exposed()));
  return check_limit("exposed ports", exposed, kMaxExposedPorts);
}

Status check_exec_limits(const containers::ExecRequest& request) {
  return check_process_limits(request.env(), request.command());
}

Status check_volume_limits(const containers::CreateVolumeRequest& request) {
  return check_label_limits(request.labels());
}

Status check_service_limits(const manager::ServiceSpec& spec) {
  containers::ContainerSpec container;
  if (!container.ParseFromString(spec.task.container)) {
    return invalid_argument(
        "the container of the service is not a valid ContainerSpec message: it is malformed, or it "
        "contains text that is not valid UTF-8");
  }
  SHOAL_TRY(check_container_limits(container));
  const auto host_ports =
      std::ranges::count(spec.ports, manager::PublishMode::kHost, &manager::ServicePort::mode);
  return check_limit("ports with mode=host", static_cast<size_t>(host_ports), kMaxContainerPorts);
}

}  // namespace shoal

#include "model/settings/generic_resource_codec.h"

#include <algorithm>
#include <array>

#include "model/generic_resources.h"
#include "model/quote.h"
#include "model/settings/container_codecs.h"
#include "model/settings/service_codecs.h"

namespace shoal::settings {
namespace {

using manager::GenericResource;
using manager::GenericResources;

constexpr std::array<std::string_view, 4> kGenericPath = {"TaskTemplate", "Resources",
                                                          "Reservations", "GenericResources"};

GenericResources resources_in(const JsonInput& list) {
  GenericResources out;
  for (const JsonInput& item : list.items()) {
    if (const JsonInput named = item["NamedResourceSpec"]; named.present()) {
      out.push_back({named["Kind"].string(), 0, named["Value"].string()});
    }
    if (const JsonInput discrete = item["DiscreteResourceSpec"]; discrete.present()) {
      out.push_back({discrete["Kind"].string(), discrete["Value"].int64(), {}});
    }
  }
  return out;
}

// Only an unreserved list is stored in place of JSON that was not generated.
GenericResources resources_in(const services::DockerForm::Override& change) {
  const auto steps = static_cast<size_t>(change.path_size());
  if (change.generated_hash() != 0 || steps > kGenericPath.size() ||
      !std::equal(change.path().begin(), change.path().end(), kGenericPath.begin())) {
    return {};
  }
  const Result<JsonInput> sent = JsonInput::parse(change.sent_json());
  if (!sent) return {};
  JsonInput at = *sent;
  for (const std::string_view key : std::span(kGenericPath).subspan(steps)) at = at[key];
  return resources_in(at);
}

Status read_generic_resources(const Reading& reading) {
  const GenericResources list = resources_in(reading.in);
  if (const Status valid = manager::check_requested(list); !valid) {
    warn_of_ignored(reading.in, valid.error().message, reading.warnings);
    return ok_status();
  }
  *service_in(reading.message).mutable_task()->mutable_generic_resources() =
      manager::wire::to_wire(list);
  return ok_status();
}

Value write_generic_resources(const Writing& writing) {
  return generic_resources_value(service_in(writing.message).task().generic_resources());
}

// Returns unreserved_resources(), and removes them from the spec.
GenericResources take_unreserved_resources(services::ServiceSpec& spec) {
  GenericResources out = unreserved_resources(spec.docker_form());
  services::DockerForm form;
  if (out.empty() || !form.ParseFromString(spec.docker_form())) return out;
  erase_where(*form.mutable_overrides(),
              [](const auto& change) { return !resources_in(change).empty(); });
  spec.set_docker_form(form.SerializeAsString());
  return out;
}

Status edit_generic_resources(const ListFlag& flag, Message& message) {
  services::ServiceSpec& spec = service_in(message);
  GenericResources list = take_unreserved_resources(spec);
  if (list.empty()) list = SHOAL_TRY(manager::wire::from_wire(spec.task().generic_resources()));
  const auto remove_kind = [&list](const std::string& kind) {
    return std::erase_if(list, [&kind](const GenericResource& one) { return one.kind == kind; });
  };
  for (const std::string& kind : flag.remove) {
    if (remove_kind(kind) != 0) continue;
    return invalid_argument("the service has no generic resource of the kind " + quote_input(kind) +
                            ": see `shoal service inspect`");
  }
  GenericResources added;
  for (const std::string& text : flag.add) {
    added.push_back(SHOAL_TRY(manager::parse_generic_resource(text)));
    remove_kind(added.back().kind);
  }
  SHOAL_TRY(manager::check_requested(added));
  list.insert(list.end(), added.begin(), added.end());
  *spec.mutable_task()->mutable_generic_resources() = manager::wire::to_wire(list);
  return ok_status();
}

}  // namespace

constexpr Codec kGenericResources{.read = read_generic_resources,
                                  .write = write_generic_resources,
                                  .flag_kind = FlagKind::kList,
                                  .edit = edit_generic_resources};

Value generic_resources_value(const manager::wire::WireResources& resources) {
  Value out = Value::array();
  for (const common::GenericResource& resource : resources) {
    const bool named = !resource.name().empty();
    Value spec = Value::object({{"Kind", resource.kind()}});
    if (named) spec.set("Value", resource.name());
    if (resource.count() != 0) spec.set("Value", resource.count());
    out.push(Value::object({{named ? "NamedResourceSpec" : "DiscreteResourceSpec", spec}}));
  }
  return out;
}

GenericResources unreserved_resources(const std::string& docker_form) {
  services::DockerForm form;
  if (!form.ParseFromString(docker_form)) return {};
  for (const services::DockerForm::Override& change : form.overrides()) {
    if (GenericResources found = resources_in(change); !found.empty()) return found;
  }
  return {};
}

}  // namespace shoal::settings

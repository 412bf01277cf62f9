#include "diagnose/bugreport/documents.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "base/types/time.h"
#include "proto/containers.pb.h"
#include "proto/events.pb.h"

namespace shoal::diagnose::bugreport {
namespace {

using google::protobuf::FieldDescriptor;
using Proto = google::protobuf::Message;

// The strings and messages that a report may hold, by message type. Numbers, flags and enums of a
// listed type are always shown. A prefix says how a field is treated:
//
//   none  It is copied, and may also appear in free text.
//   ~     It is free text, and is redacted. A map shows only the keys in kShownKeys.
//   !     It is left out like an unlisted field, and is also removed from free text.
constexpr std::pair<std::string_view, std::string_view> kShownFields[] = {
    {"common.Subnet", "subnet gateway ip_range"},
    {"common.NetworkSpec",
     "name driver subnets ipam_driver config_from ~options !ipam_options !labels"},
    {"common.Network", "id spec subnets removed_name"},
    {"common.EndpointSpec", "name aliases addresses ports link_local mac !driver_options"},
    {"common.Endpoint", "id network_id node_id spec addresses mac ports service_id task_id"},
    {"common.NodeSpec", "name !labels"},
    {"common.ClusterSettings", "!labels"},
    {"common.NodeDescription",
     "hostname os architecture version kernel features host_routes local_subnets local_pools "
     "fixed_addresses"},
    {"common.NodeAddresses", "control gossip data_path"},
    {"common.NodeCondition", ""},
    {"common.NodeStatus", "conditions ~message"},
    {"common.ManagerStatus", ""},
    {"common.HealthWarning", "code ~cause ~remedy"},
    {"common.Node", "id spec description addresses status manager health"},

    {"services.Port", "address"},
    {"services.NetworkUse", "network_id aliases !driver_options"},
    {"services.Placement", "platforms !constraints"},
    {"services.Restart", ""},
    {"services.FileUse", "file_id name"},
    {"services.TaskSpec", "image image_digest image_id container restart placement networks files"},
    {"services.UpdateConfig", ""},
    {"services.ServiceSpec", "name task update rollback ports !labels"},
    {"services.UpdateStatus", "~message"},
    {"services.Service", "id spec ports update previous"},
    {"services.TaskStatus", "container ~message"},
    {"services.Task", "id service_id node_id status"},

    {"containers.ContainerSpec",
     "name image network_mode networks mounts restart health resources cap_add cap_drop exposed "
     "!entrypoint !command !env !labels !log_options !log_tag !annotations !sysctls !working_dir"},
    {"containers.Attachment", "network spec endpoint_id"},
    {"containers.Mount", "type !volume_options !volume_labels"},
    {"containers.RestartPolicy", ""},
    {"containers.Health", "!test"},
    {"containers.Resources", ""},
    {"containers.Container", "id spec image_digest status"},
    {"containers.ContainerStatus", "health endpoints health_log ~error !command"},
    {"containers.HealthCheckResult", ""},
    {"containers.ListResponse", "containers"},

    {"control.StatusResponse", "cluster_id node version managers members raft counters health"},
    {"control.StatusResponse.Manager", "node_id address"},
    {"control.StatusResponse.Member", "node_id hostname gossip_address state"},
    {"control.StatusResponse.Raft", ""},
    {"control.InspectClusterResponse", "id settings address_pools"},
    {"control.ListNodesResponse", "nodes"},
    {"control.ListNetworksResponse", "networks"},
    {"control.ListEndpointsResponse", "endpoints"},
    {"control.ServiceState", "service vips"},
    {"control.ListServicesResponse", "services"},
    {"control.ListedTask", "task service image node ports"},
    {"control.ListTasksResponse", "tasks"},
    {"control.RaftMemberStatus", "node_id hostname address role progress ~error"},
    {"control.GetRaftStatusResponse", "members ~missing ~lost"},

    {"events.Event", "type id scope ~action ~attributes"},
    {"events.EventBatch", "events"},

    {"diagnose.Finding", "code nodes ~summary ~evidence ~remedy"},
    {"diagnose.Hop", "~name node ~detail"},
    {"diagnose.RunDoctorResponse", "findings checks hostname role"},
    {"diagnose.MetricSeries.Label", "name value"},
    {"diagnose.MetricSeries.Bucket", ""},
    {"diagnose.MetricSeries", "labels buckets"},
    {"diagnose.MetricFamily", "name series"},
    {"diagnose.GetMetricsResponse", "families"},
    {"diagnose.CollectReportResponse.Setting", "key values"},
    {"diagnose.CollectReportResponse", "version settings"},

    {"agent.Path", "peer_id peer_hostname peer_address transport port network ~detail"},
    {"agent.PathTotals", ""},
    {"agent.ListPathsResponse", "node_id hostname paths totals"},
};

// The options of networks and the attributes of events that a report may hold.
constexpr std::string_view kShownKeys =
    "encrypted parent macvlan_mode ipvlan_mode ipvlan_flag com.docker.network.driver.mtu "
    "com.docker.network.driver.overlay.vxlanid_list com.docker.network.bridge.name "
    "com.docker.network.bridge.enable_icc com.docker.network.bridge.enable_ip_masquerade "
    "com.docker.network.bridge.gateway_mode_ipv4 com.docker.network.bridge.gateway_mode_ipv6 "
    "name container exitCode signal code cause state.new role.new availability.new replicas.new "
    "updatestate.new peer port";
// The events of containers and images also carry their labels, under any key.
constexpr std::string_view kShownKeysBesideLabels = "name exitCode signal";

enum class Treatment : uint8_t { kOmit, kCopy, kRedact, kWithhold };

bool lists(std::string_view list, const std::string& item) {
  return (" " + std::string(list) + " ").find(" " + item + " ") != std::string::npos;
}

Treatment listed_treatment(const FieldDescriptor& field) {
  constexpr std::string_view kPackage = "shoal.";
  const auto type = std::string_view(field.containing_type()->full_name()).substr(kPackage.size());
  const auto* const shown =
      std::ranges::find_if(kShownFields, [type](const auto& row) { return row.first == type; });
  if (shown == std::end(kShownFields)) return Treatment::kOmit;
  if (lists(shown->second, field.name())) return Treatment::kCopy;
  if (lists(shown->second, "~" + field.name())) return Treatment::kRedact;
  if (lists(shown->second, "!" + field.name())) return Treatment::kWithhold;
  const bool is_number = field.cpp_type() != FieldDescriptor::CPPTYPE_STRING &&
                         field.cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE;
  return is_number ? Treatment::kCopy : Treatment::kOmit;
}

// An image name or a driver that has the form of a URL may contain a password.
bool may_hold_password(std::string_view text) {
  return text.find("://") != text.npos || text.find('@') != text.find("@sha256:");
}

// One item of a field. `index` is ignored unless the field is repeated.
struct Item {
  const Proto& message;
  const FieldDescriptor* field;
  int index = 0;

  template <typename Single, typename Repeated>
  decltype(auto) get(Single single, Repeated repeated) const {
    const auto& reflection = *message.GetReflection();
    return field->is_repeated() ? (reflection.*repeated)(message, field, index)
                                : (reflection.*single)(message, field);
  }
  std::string text() const {
    using google::protobuf::Reflection;
    return get(&Reflection::GetString, &Reflection::GetRepeatedString);
  }
  const Proto& nested() const {
    const auto& reflection = *message.GetReflection();
    return field->is_repeated() ? reflection.GetRepeatedMessage(message, field, index)
                                : reflection.GetMessage(message, field);
  }
};

cli::Value number_value(const Item& item) {
  using google::protobuf::Reflection;
  switch (item.field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return item.get(&Reflection::GetInt32, &Reflection::GetRepeatedInt32);
    case FieldDescriptor::CPPTYPE_UINT32:
      return item.get(&Reflection::GetUInt32, &Reflection::GetRepeatedUInt32);
    case FieldDescriptor::CPPTYPE_UINT64:
      return item.get(&Reflection::GetUInt64, &Reflection::GetRepeatedUInt64);
    case FieldDescriptor::CPPTYPE_BOOL:
      return item.get(&Reflection::GetBool, &Reflection::GetRepeatedBool);
    case FieldDescriptor::CPPTYPE_ENUM:
      return item.get(&Reflection::GetEnum, &Reflection::GetRepeatedEnum)->name();
    case FieldDescriptor::CPPTYPE_INT64: {
      const int64_t number = item.get(&Reflection::GetInt64, &Reflection::GetRepeatedInt64);
      const std::string& name = item.field->name();
      const bool is_time = name == "at" || name == "time" || name.ends_with("_at");
      return is_time && number != 0 ? cli::Value(to_rfc3339(WallTime{number})) : cli::Value(number);
    }
    case FieldDescriptor::CPPTYPE_DOUBLE: {
      const double number = item.get(&Reflection::GetDouble, &Reflection::GetRepeatedDouble);
      return std::isfinite(number) ? cli::Value(number) : cli::Value(std::to_string(number));
    }
    default:
      return {};
  }
}

// Walks a message twice with the same rules: first to learn its values, then to build its document.
class DocumentBuilder {
 public:
  DocumentBuilder(Redactor& redactor, bool learning) : redactor_(redactor), learning_(learning) {}

  cli::Value document(const Proto& message) {
    cli::Value out = cli::Value::object({});
    const auto* event = dynamic_cast<const events::Event*>(&message);
    if (event != nullptr && learning_) learn_name(*event);
    const bool labelled =
        event != nullptr && (event->type() == "container" || event->type() == "image");
    const std::string_view keys = labelled ? kShownKeysBesideLabels : kShownKeys;
    const auto& reflection = *message.GetReflection();
    for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
      const FieldDescriptor* const field = message.GetDescriptor()->field(i);
      const Treatment treatment = treatment_of(field);
      const int items = field->is_repeated() ? reflection.FieldSize(message, field)
                                             : static_cast<int>(is_present(message, field));
      if (treatment == Treatment::kOmit || items == 0) continue;
      cli::Value value;
      for (int index = 0; index < items; ++index) {
        const Item item{message, field, index};
        if (field->is_map()) {
          add_entry(item.nested(), treatment, keys, value);
        } else if (field->is_repeated()) {
          if (value.is_null()) value = cli::Value::array();
          value.push(item_value(item, treatment));
        } else {
          value = item_value(item, treatment);
        }
      }
      if (treatment != Treatment::kWithhold && !value.is_null()) {
        out.set(field->name(), std::move(value));
      }
    }
    return out;
  }

 private:
  // The first value of an enum has a meaning, such as ERROR, although protobuf does not send it.
  static bool is_present(const Proto& message, const FieldDescriptor* field) {
    return field->cpp_type() == FieldDescriptor::CPPTYPE_ENUM ||
           field->cpp_type() == FieldDescriptor::CPPTYPE_DOUBLE ||
           message.GetReflection()->HasField(message, field);
  }

  Treatment treatment_of(const FieldDescriptor* field) {
    const auto [known, added] = treatments_.try_emplace(field);
    if (added) known->second = listed_treatment(*field);
    return known->second;
  }

  // Events supply the names of objects that no longer exist.
  void learn_name(const events::Event& event) {
    const auto name = event.attributes().find("name");
    if (name == event.attributes().end() || event.type() == "image") return;
    redactor_.allow(name->second);
  }

  cli::Value item_value(const Item& item, Treatment treatment) {
    if (item.field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) return document(item.nested());
    if (item.field->cpp_type() != FieldDescriptor::CPPTYPE_STRING) {
      cli::Value number = number_value(item);
      if (learning_ && item.field->name() == "raft_id") redactor_.allow(number.text());
      return number;
    }
    std::string text = item.text();
    if (item.field->full_name() == "shoal.services.TaskSpec.container") {
      containers::ContainerSpec spec;
      return spec.ParseFromString(text) ? document(spec) : cli::Value();
    }
    // The action of an exec event ends with its command line.
    if (item.field->full_name() == "shoal.events.Event.action" && !text.starts_with("health")) {
      text = text.substr(0, text.find(':'));
    }
    if (treatment == Treatment::kCopy && !may_hold_password(text)) {
      if (learning_) redactor_.allow(text);
      return text;
    }
    if (learning_ && treatment == Treatment::kWithhold) redactor_.withhold(text);
    return learning_ || treatment == Treatment::kWithhold ? cli::Value()
                                                          : cli::Value(redactor_.redact(text));
  }

  void add_entry(const Proto& entry, Treatment treatment, std::string_view keys, cli::Value& map) {
    const std::string key = Item{entry, entry.GetDescriptor()->map_key()}.text();
    if (treatment == Treatment::kRedact && !lists(keys, key)) treatment = Treatment::kWithhold;
    cli::Value value = item_value({entry, entry.GetDescriptor()->map_value()}, treatment);
    if (treatment != Treatment::kWithhold) map.set(key, std::move(value));
  }

  Redactor& redactor_;
  const bool learning_;
  std::map<const FieldDescriptor*, Treatment> treatments_;
};

}  // namespace

void learn_values(const Proto& message, Redactor& redactor) {
  DocumentBuilder(redactor, true).document(message);
}

cli::Value report_document(const Proto& message, Redactor& redactor) {
  return DocumentBuilder(redactor, false).document(message);
}

}  // namespace shoal::diagnose::bugreport

#include "api/docker/read_only/routes.h"

#include <boost/json/serialize.hpp>
#include <map>

#include "api/docker/read_only/field_list.h"
#include "base/codec/json.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker {
namespace {

// Returns the visible fields for each open route. Error messages are not among them, because they
// can quote a command, a health check's output or a volume's options.
std::map<std::string, std::string> visible_fields() {
  const std::string object = "ID Version CreatedAt UpdatedAt ";
  const std::string mounts = " Mounts{Type Name Source Destination Target Driver Mode Propagation}";
  const std::string address =
      "Gateway IPAddress IPv6Gateway GlobalIPv6Address MacAddress EndpointID ";
  const std::string health = " Health{Status Log{Start End}}";
  const std::string config =
      " Config{Hostname Domainname User Image Labels ExposedPorts Volumes WorkingDir StopSignal}";
  const std::string container =
      "Id Image Created NetworkSettings{" + address + "Ports SandboxID Networks{*{" + address +
      "NetworkID IPAMConfig Aliases DNSNames Links}}} HostConfig{NetworkMode PortBindings "
      "RestartPolicy CpusetCpus CapAdd CapDrop Runtime LogConfig{Type}}" +
      mounts;
  const std::string image =
      "Id RepoTags RepoDigests Created Labels Architecture Variant Os RootFS Metadata" + config;
  const std::string network =
      "Id Name Created Scope Driver Labels ConfigFrom Containers Peers Services IPAM{Driver "
      "Config}";
  const std::string volume = "Name Driver Mountpoint CreatedAt Labels Scope UsageData";
  const std::string task_spec =
      "{ContainerSpec{Image Labels Hostname User Dir StopSignal Isolation Secrets Configs" +
      mounts +
      "} Resources RestartPolicy Placement Runtime Networks{Target Aliases} LogDriver{Name}}";
  const std::string service_spec =
      "{Name Labels Mode UpdateConfig RollbackConfig EndpointSpec Networks{Target Aliases} "
      "TaskTemplate" +
      task_spec + "}";
  const std::string service =
      object + "Endpoint ServiceStatus JobStatus UpdateStatus{State StartedAt CompletedAt} Spec" +
      service_spec + " PreviousSpec" + service_spec;
  const std::string task = object +
                           "Name Labels ServiceID NodeID DesiredState JobIteration "
                           "GenericResources AssignedGenericResources Status{Timestamp State "
                           "ContainerStatus PortStatus} NetworksAttachments{Addresses Network{" +
                           object +
                           "Spec{Name Labels Scope DriverConfiguration{Name}} DriverState{Name} "
                           "IPAMOptions{Driver{Name} Configs}}} Spec" +
                           task_spec;
  const std::string node =
      object +
      "Spec ManagerStatus Status{State Addr} Description{Hostname Platform Resources Engine}";
  const std::string file = object + "Spec{Name Labels}";
  const std::string cluster =
      object + "DefaultAddrPool Spec{Name Labels Orchestration Raft Dispatcher EncryptionConfig}";
  return {{"/version", "*"},
          {"/info",
           "ID Name Labels Driver Plugins LoggingDriver CgroupDriver CgroupVersion KernelVersion "
           "OperatingSystem OSVersion OSType Architecture ServerVersion SystemTime DockerRootDir "
           "DefaultRuntime SecurityOptions Swarm{NodeID NodeAddr LocalNodeState RemoteManagers "
           "Cluster{" +
               cluster + "}}"},
          {"/containers/json", container + " Names ImageID Ports Labels State Status" + health},
          {"/containers/{name...}/json",
           container + config + " Name Driver Platform State{Status StartedAt FinishedAt" + health +
               "}"},
          {"/containers/{id}/stats", "*"},
          {"/images/json", image},
          {"/images/{name...}/json", image},
          {"/networks", network},
          {"/networks/", network},
          {"/networks/{id}", network},
          {"/volumes", "Volumes{" + volume + "}"},
          {"/volumes/{id}", volume},
          {"/services", service},
          {"/services/{id}", service},
          {"/tasks", task},
          {"/tasks/{id}", task},
          {"/nodes", node},
          {"/nodes/{id}", node},
          {"/secrets", file},
          {"/secrets/{id}", file},
          {"/configs", file},
          {"/configs/{id}", file},
          {"/swarm", cluster}};
}

Exchange::OutputFilter json_filter(std::function<void(boost::json::value&)> edit) {
  return [edit = std::move(edit)](std::string_view text) -> Result<std::string> {
    Result<boost::json::value> document = parse_json(text);
    if (!document) return internal_error("the answer cannot be filtered");
    edit(*document);
    return boost::json::serialize(*document) + "\n";
  };
}

// "exec_start: psql -c ..." becomes "exec_start".
std::string_view without_arguments(std::string_view action) {
  return action.starts_with("health_status") ? action : action.substr(0, action.find(':'));
}

// The attributes of containers and images are their labels.
void redact_event(boost::json::value& document) {
  static const FieldList labelled("status id from Type Action scope Actor");
  static const FieldList others(
      "status id from Type Action scope Actor{ID Attributes{name type container driver destination "
      "reclaimed code execID exitCode port task.id task.name node.id node.name image.old image.new "
      "replicas.old replicas.new updatestate.old updatestate.new state.old state.new "
      "availability.old availability.new role.old role.new}}");
  boost::json::object& event = document.as_object();
  for (const char* key : {"status", "Action"}) {
    if (boost::json::value* const action = event.if_contains(key)) {
      action->as_string().resize(without_arguments(action->as_string()).size());
    }
  }
  const boost::json::string& type = event.at("Type").as_string();
  (type == "container" || type == "image" ? labelled : others).apply(document);
}

// A filter that matches a whole command would confirm a guess at its arguments.
Status check_event_filters(const Exchange& exchange) {
  google::protobuf::RepeatedPtrField<resources::Filter> filters;
  SHOAL_TRY(exchange.filters(filters));
  for (const resources::Filter& filter : filters) {
    if (filter.key() != "event" || without_arguments(filter.value()) == filter.value()) continue;
    return permission_denied("this socket is read-only, and cannot filter events by a command");
  }
  return ok_status();
}

Handler with_filter(Exchange::OutputFilter filter, Handler handler) {
  return [filter = std::move(filter), handler = std::move(handler)](Exchange& exchange) {
    exchange.make_read_only(filter);
    return handler(exchange);
  };
}

Handler read_only_handler(const Router::Route& route,
                          const std::map<std::string, std::string>& open) {
  const auto unchanged = [](std::string_view text) {
    return Result<std::string>(std::string(text));
  };
  if (route.pattern == "/_ping") return with_filter(unchanged, route.handler);
  if (route.method == "GET" && route.pattern == "/events") {
    return with_filter(json_filter(redact_event),
                       [serve = route.handler](Exchange& exchange) -> Status {
                         SHOAL_TRY(check_event_filters(exchange));
                         return serve(exchange);
                       });
  }
  if (const auto fields = open.find(route.pattern); route.method == "GET" && fields != open.end()) {
    const auto list = std::make_shared<const FieldList>(fields->second);
    return with_filter(json_filter(std::bind_front(&FieldList::apply, list)), route.handler);
  }
  return with_filter(unchanged, [](Exchange& exchange) {
    return exchange.fail(403,
                         "this socket is read-only: it only lists and inspects objects, and "
                         "reports events and statistics");
  });
}

}  // namespace

Router make_read_only_router(const Router& full) {
  const std::map<std::string, std::string> open = visible_fields();
  Router router;
  for (const Router::Route& route : full.routes()) {
    router.add(route.method, route.pattern, read_only_handler(route, open));
  }
  return router;
}

}  // namespace shoal::api::docker

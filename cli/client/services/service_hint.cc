#include "cli/client/services/service_hint.h"

#include "cli/client/containers/node_hint.h"
#include "proto/containers.pb.h"

namespace shoal::cli {
namespace {

constexpr size_t kMaxHintLookups = 4;
constexpr uint32_t kHintSeconds = 2;

std::string service_command_for(const std::string& verb, const std::string& typed,
                                const std::string& name) {
  if (verb == "exec") return "use `shoal service exec " + typed + " COMMAND`";
  if (verb == "logs" || verb == "attach") return "use `shoal service logs " + name + "`";
  if (verb == "inspect" || verb == "port") return "use `shoal service inspect " + name + "`";
  // These act on all tasks, which is not what a user who names one slot wants.
  if (typed == name) {
    if (verb == "rm") return "`shoal service rm " + name + "` removes it with all its tasks";
    if (verb == "restart") return "`shoal service update --force " + name + "` replaces its tasks";
    if (verb == "stop" || verb == "kill" || verb == "start") {
      return "`shoal service scale " + name + "=N` sets the number of its replicas";
    }
  }
  return "`shoal service ps " + name + "` shows the nodes that have its containers";
}

std::string hint_for(Client& client, const std::string& verb, const std::string& typed) {
  const std::string name = typed.substr(0, typed.find('.'));
  control::InspectServiceRequest request;
  request.set_service(name);
  const auto service = client.call(kInspectService, request);
  if (!service || service->service().service().spec().name() != name) return "";
  return name + " is a service: " + service_command_for(verb, typed, name);
}

}  // namespace

std::string service_hint(const Invocation& invocation) {
  Client client(invocation.socket, kHintSeconds);
  for (size_t i = 0; i < std::min(invocation.containers.size(), kMaxHintLookups); ++i) {
    const std::string& typed = invocation.containers[i];
    containers::InspectRequest container;
    container.set_container(typed);
    const auto found = client.call(kInspectContainer, container);
    if (found || found.error().code != ErrorClass::kNotFound) continue;
    std::string hint = node_hint(invocation, typed);
    const std::string service = hint_for(client, invocation.verb, typed);
    hint += (hint.empty() || service.empty() ? "" : "; ") + service;
    if (!hint.empty()) return hint;
  }
  return "";
}

}  // namespace shoal::cli

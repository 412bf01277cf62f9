// Services, as every front door asks for them: specs with their defaults, refusals said at once,
// and how far each service is. As commands.h and queries.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "manager/control/commands.h"

namespace shoal::manager::control {

// A network of the cluster, by name, id or unique prefix of an id.
Result<NetworkId> service_network(const Store& store, std::string_view network);

// kInvalidArgument: what could never run.
Result<ServiceSpec> normalise(ServiceSpec spec);

// Each takes effect once for a request. The service's id is the request's; an empty name becomes
// the first 12 characters of it.
Result<Command> create_service_once(const Store& store, const Request& request, ServiceSpec spec,
                                    Draw draw, std::optional<RegistryCredentials> credentials = {},
                                    bool stopped = false);
struct ServiceChange {
  std::string service;                             // name, id or unique prefix of an id
  uint64_t spec_version = 0;                       // that `spec` was made from; 0: any
  std::optional<ServiceSpec> spec;                 // none: the one before
  std::optional<RegistryCredentials> credentials;  // none: the stored ones stay
  bool run_job_again = false;                      // even if its task spec stays the same
  bool to_earlier = false;                         // without a spec: to Service::earlier
  bool stopped = false;                            // The service has no tasks afterwards.
  std::optional<ServiceSpec> adapted_target{};     // A rollback goes here instead (kept_data.h).
  bool start = false;                              // Any change starts a stopped service.
};
Result<Command> update_service_once(const Store& store, const Request& request,
                                    ServiceChange change, Draw draw);
Result<Command> set_run_state(const Store& store, std::string_view service, RunState state,
                              Draw draw);
Result<Command> remove_service_once(const Store& store, const Request& request,
                                    std::string_view service, Draw draw,
                                    bool keeps_releases = false, bool releases_names = false);

// Whether it publishes ports on all nodes, and there is no network for that.
bool needs_ingress(const Store& store, const Command& command);
// The network by which published ports answer on every node, as it is made for the first service
// that has one.
Result<Command> create_ingress(const Store& store, Draw draw);

struct ServiceView {
  Service service;
  uint32_t wanted = 0;     // tasks that are to run; of a job: to complete
  uint32_t running = 0;    // of them, those that do
  uint32_t current = 0;    // of these, those of the wanted revision
  uint32_t completed = 0;  // of a job
  uint32_t stopping = 0;   // tasks that get no more traffic but still run
  uint32_t given_up = 0;   // of a job that has ended: the slots that did not complete
};
// Sorted by name, and without former revisions.
std::vector<ServiceView> list_services(const Store& store, bool with_previous = false);
Result<ServiceView> inspect_service(const Store& store, std::string_view service);

struct TaskView {
  Task task;
  std::string service;             // its name; its id when that is not known any more
  std::string image;               // empty: not known any more
  std::string node;                // how messages name it; empty: it is on none
  std::vector<ServicePort> ports;  // of its node alone that lead to it
  std::string image_digest;
};
// Also finds a removed service while its tasks are stopping. Returns null if it is not known.
const Service* service_of(const Store& store, const Task& task);
TaskView view_task(const Store& store, const Task& task);
// `service` and `node` empty: of all, on all. `self`: what the node "self" is.
Result<std::vector<TaskView>> list_tasks(const Store& store, std::string_view service,
                                         std::string_view node, const NodeId& self,
                                         std::string_view id_prefix = {});

}  // namespace shoal::manager::control

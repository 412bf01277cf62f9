// Services and tasks as output values, with Docker's field names.
#pragma once

#include <vector>

#include "api/view/value.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// Rows of `service ls`, and of `service ps` and `node ps`: by slot, the newest first, those before
// it marked as Docker does. `full` keeps ids whole.
Value service_row(const control::ServiceState& state, bool full);
Value::Array task_rows(std::vector<control::ListedTask> tasks, WallTime now, bool full);

// Returns the Spec of a service's document.
Value service_spec_value(const services::ServiceSpec& spec);
// Returns the UpdateStatus of a service that has one.
Value update_status_value(const services::UpdateStatus& update);
// Returns one entry of Endpoint.Ports.
Value service_port_value(const services::Port& port);

// Of `inspect`, and of `inspect --pretty`.
Value service_document(const control::InspectServiceResponse& response);
std::string service_text(const control::InspectServiceResponse& response);

// "running", of Swarm's number.
std::string state_name(uint32_t state);
// What a task is to be, as Docker says it: one that is over is not to run again, another takes its
// place.
std::string desired_name(const services::Task& task);
// "web.1"; of a global service with the node's id for a slot.
std::string task_name(const control::ListedTask& task);
// "*:8080->80/tcp, *:9000-9010->9000-9010/udp"
std::string ports_text(const google::protobuf::RepeatedPtrField<services::Port>& ports);

// Returns whether two names are spellings of one reference, such as "busybox" and "busybox:latest".
bool is_same_image(const std::string& a, const std::string& b);

// Returns the ports that a task's container publishes on its host, each one once.
std::vector<services::Port> host_ports_of(const containers::ContainerStatus& container);

// What a task's container is beside image and networks.
Result<containers::ContainerSpec> container_of(const services::TaskSpec& task);

}  // namespace shoal::cli

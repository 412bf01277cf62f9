// Services and tasks as rows and texts. service_documents.h and task_documents.h have their JSON.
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

// Returns the output of `service inspect --pretty`.
std::string service_text(const control::InspectServiceResponse& response);

const char* update_state_text(services::UpdateStatus::State state);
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

// Returns an empty spec if the task's container cannot be decoded, so that a list can still be
// shown.
containers::ContainerSpec readable_container(const services::TaskSpec& task);

// Returns the time of a scheduled job's next run, "now" if it was requested, or else "".
std::string next_run_text(const services::Service& service);

}  // namespace shoal::cli

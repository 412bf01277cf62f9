// Docker's document of a service, and the adapter that gives it the shape of `shoal service
// inspect`.
#pragma once

#include "api/view/value.h"
#include "proto/control.pb.h"

namespace shoal::cli {

using VirtualIps = google::protobuf::RepeatedPtrField<common::Endpoint>;

// The specs are as the client sent them. A predefined network has its name as its Target.
Value docker_service(const services::Service& service, const VirtualIps& vips);
// Adds the virtual IP on the ingress network to those on the service's own networks.
VirtualIps docker_vips(const control::ServiceState& state, const VirtualIps& others);
Value docker_service_status(const control::ServiceState& state);

// The specs have every member, with the value that is in effect.
Value service_document(const control::InspectServiceResponse& response);

// Docker counts the runs of a job from 0, and Shoal counts revisions from 1.
inline Value job_iteration(uint64_t revision) { return Value::object({{"Index", revision - 1}}); }

}  // namespace shoal::cli

// From the flags of `service create` and `service update` to a spec.
#pragma once

#include <string>

#include "api/view/service_view.h"
#include "base/types/result.h"
#include "cli/commands/service_commands.h"
#include "proto/containers.pb.h"
#include "proto/services.pb.h"

namespace shoal::cli {

// Of a new service, with Docker's defaults. `mode` is one that the parser lets through.
services::ServiceSpec new_service(const std::string& name, const std::string& mode);

// Changes `spec` as the flags say. Networks that are taken away are given by their ids.
// kInvalidArgument: what cannot be read, or does not fit the rest, with what does.
Status apply_flags(const ServiceFlags& flags, services::ServiceSpec& spec);

// "8080:80/udp", ranges, or "published=8080,target=80,protocol=udp,mode=host,ip=ADDRESS".
Status add_ports(const std::string& text, google::protobuf::RepeatedPtrField<services::Port>& to);

// Applies --publish, --publish-add and --publish-rm. A port that is published again replaces the
// earlier entry.
Status change_ports(const ListFlag& flag,
                    google::protobuf::RepeatedPtrField<services::Port>& ports);

}  // namespace shoal::cli

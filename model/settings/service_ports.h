// The codec of the published ports of a service.
#pragma once

#include <string>

#include "model/settings/setting.h"
#include "proto/services.pb.h"

namespace shoal::settings {

// A port that a flag publishes again replaces the earlier entry.
extern const Codec kServicePorts;

// Parses "8080:80/udp", ranges, or "published=8080,target=80,protocol=udp,mode=host,ip=ADDRESS".
Status add_ports(const std::string& text, google::protobuf::RepeatedPtrField<services::Port>& to);

const char* protocol_text(services::Protocol protocol);
// Returns one entry of Ports. Address and Traffic are Shoal's own members, and are omitted if
// unset.
Value service_port_value(const services::Port& port);

}  // namespace shoal::settings

// The default columns of the lists of nodes, networks and endpoints.
#pragma once

#include <vector>

#include "cli/render/render.h"

namespace shoal::cli {

inline const std::vector<Column> kNodeColumns = {{"ID", "{{.ID}}"},
                                                 {"HOSTNAME", "{{.Hostname}}"},
                                                 {"STATUS", "{{.Status}}"},
                                                 {"AVAILABILITY", "{{.Availability}}"},
                                                 {"MANAGER STATUS", "{{.ManagerStatus}}"},
                                                 {"ADDRESS", "{{.Address}}"},
                                                 {"ENGINE VERSION", "{{.EngineVersion}}"}};
inline const std::vector<Column> kNetworkColumns = {{"NETWORK ID", "{{.ID}}"},
                                                    {"NAME", "{{.Name}}"},
                                                    {"DRIVER", "{{.Driver}}"},
                                                    {"SCOPE", "{{.Scope}}"},
                                                    {"SUBNETS", "{{.Subnets}}"}};
inline const std::vector<Column> kEndpointColumns = {
    {"ENDPOINT ID", "{{.ID}}"}, {"NAME", "{{.Name}}"},           {"NETWORK", "{{.Network}}"},
    {"NODE", "{{.Node}}"},      {"ADDRESSES", "{{.Addresses}}"}, {"MAC", "{{.MAC}}"},
    {"PORTS", "{{.Ports}}"}};

}  // namespace shoal::cli

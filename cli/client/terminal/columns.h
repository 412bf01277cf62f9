// The default columns of the lists of nodes, networks and endpoints.
#pragma once

#include <vector>

#include "cli/render/render.h"

namespace shoal::cli {

inline std::vector<Column> node_columns(bool with_paths) {
  std::vector<Column> columns = {{"ID", "{{.ID}}"},
                                 {"HOSTNAME", "{{.Hostname}}"},
                                 {"STATUS", "{{.Status}}"},
                                 {"AVAILABILITY", "{{.Availability}}"},
                                 {"MANAGER STATUS", "{{.ManagerStatus}}"},
                                 {"ADDRESS", "{{.Address}}"},
                                 {"ENGINE VERSION", "{{.EngineVersion}}"}};
  if (with_paths) columns.push_back({"PATHS", "{{.Paths}}"});
  return columns;
}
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

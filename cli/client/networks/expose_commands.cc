#include "cli/client/networks/expose_commands.h"

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/render/render.h"
#include "proto/resources.pb.h"

namespace shoal::cli {
namespace {

Value exposed_row(const resources::ExposedNetwork& network) {
  Value row;
  row.set("Network", network.network());
  row.set("Domain", to_lowercase(network.network()) + ".shoal");
  row.set("Endpoint", network.endpoint().spec().name());
  row.set("Addresses", join(network.endpoint().addresses(), ", "));
  row.set("Subnets", join(network.subnets(), ", "));
  row.set("Error", network.problem());
  return row;
}

Status list_exposed(Client& client, const Output& output, std::string& out) {
  const auto response = SHOAL_TRY(client.call(kListExposedNetworks, {}));
  Value::Array rows;
  for (const auto& network : response.networks()) rows.push_back(exposed_row(network));
  if (output.json) {
    out += Value(rows).json(4) + "\n";
    return ok_status();
  }
  const std::vector<Column> columns = {{"NETWORK", "{{.Network}}"},
                                       {"DOMAIN", "{{.Domain}}"},
                                       {"ENDPOINT", "{{.Endpoint}}"},
                                       {"SUBNETS", "{{.Subnets}}"},
                                       {"ERROR", "{{.Error}}"}};
  out += SHOAL_TRY(render_list(output.quiet ? "{{.Network}}" : output.format, columns, rows));
  return ok_status();
}

}  // namespace

Status execute_expose_command(Client& client, const Output& output,
                              const NetworkExposeCommand& command, std::string& out) {
  if (command.undo) {
    resources::UnexposeNetworkRequest request;
    request.set_network(command.network.value_or(""));
    SHOAL_TRY(client.call(kUnexposeNetwork, request));
    out += request.network() + "\n";
    return ok_status();
  }
  if (!command.network) return list_exposed(client, output, out);
  resources::ExposeNetworkRequest request;
  request.set_network(*command.network);
  request.set_name(command.name);
  const resources::ExposedNetwork exposed = SHOAL_TRY(client.call(kExposeNetwork, request));
  if (output.json) {
    out += exposed_row(exposed).json(4) + "\n";
  } else if (!output.format.empty()) {
    out += SHOAL_TRY(render_list(output.format, {}, {exposed_row(exposed)}));
  } else if (!output.quiet) {
    out += format(
        "This node now reaches network {0}, whose names are NAME.{1}.shoal.\n"
        "Every local user and every container on the network \"host\" can connect.\n"
        "A network policy names them as container:{2}.\n",
        exposed.network(), to_lowercase(exposed.network()), exposed.endpoint().spec().name());
  }
  return ok_status();
}

}  // namespace shoal::cli

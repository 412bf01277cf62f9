#include "cli/client/cluster/node_commands.h"

#include "api/view/node_view.h"
#include "api/view/released_shapes.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

Result<common::Node> inspect_node(Client& client, const std::string& name) {
  control::InspectNodeRequest request;
  request.set_node(name);
  return SHOAL_TRY(client.call(kInspectNode, request)).node();
}

}  // namespace

common::Availability availability_of(const std::string& text) {
  if (text == "pause") return common::AVAILABILITY_PAUSE;
  if (text == "drain") return common::AVAILABILITY_DRAIN;
  return common::AVAILABILITY_ACTIVE;
}

Status inspect_nodes(Client& client, const Output& output, const NodeInspectCommand& command,
                     std::string& out) {
  Value::Array items;
  for (const std::string& name : command.nodes) {
    const common::Node node = SHOAL_TRY(inspect_node(client, name));
    if (command.pretty) {
      out += (out.empty() ? "" : "\n") + node_text(node);
    } else {
      items.push_back(node_document(node));
    }
  }
  if (!command.pretty) out += SHOAL_TRY(render_inspect(output.format, items));
  return ok_status();
}

Status update_node(Client& client, const NodeUpdateCommand& command, std::string& out) {
  control::UpdateNodeRequest request;
  request.set_node(command.node);
  common::NodeSpec& spec = *request.mutable_spec();
  if (!command.availability.empty()) {
    spec.set_availability(availability_of(command.availability));
    request.add_fields("availability");
  }
  if (!command.role.empty()) {
    spec.set_role(command.role == "manager" ? common::ROLE_MANAGER : common::ROLE_WORKER);
    request.add_fields("role");
  }
  if (!command.label_add.empty() || !command.label_rm.empty()) {
    *spec.mutable_labels() = SHOAL_TRY(inspect_node(client, command.node)).spec().labels();
    for (const auto& [key, value] : command.label_add) (*spec.mutable_labels())[key] = value;
    for (const auto& key : command.label_rm) spec.mutable_labels()->erase(key);
    request.add_fields("labels");
  }
  if (request.fields().empty()) {
    return invalid_argument(
        "nothing to change: specify --availability, --label-add, --label-rm or --role");
  }
  SHOAL_TRY(client.call(kUpdateNode, request));
  out += command.node + "\n";
  return ok_status();
}

}  // namespace shoal::cli

#include "cli/client/cluster/node_commands.h"

#include <algorithm>
#include <iostream>

#include "api/view/node_view.h"
#include "api/view/released_shapes.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

// Shoal does not rotate the CA by itself, because that spoils every backup.
constexpr char kFormerManagerAdvice[] =
    "A former manager knows the CA key and the join tokens. If you no longer trust the host, "
    "replace them with `shoal ca --rotate`, and take a new backup.\n";
constexpr char kRemovedNodeAdvice[] =
    "A removed node can join again with its token, until you run `shoal join-token --rotate "
    "worker`. If it was ever a manager and you no longer trust it, run `shoal ca --rotate`, and "
    "take a new backup.\n";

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
  if (command.role == "worker") std::cerr << kFormerManagerAdvice;
  return ok_status();
}

Status change_roles(Client& client, const NodeRoleCommand& command, std::string& out) {
  std::vector<std::string> names = command.nodes;
  if (!command.promote && names.size() > 1) {
    // This node comes last, because a worker cannot demote the others.
    const std::string self = SHOAL_TRY(inspect_node(client, "self")).id();
    const auto own = std::ranges::find_if(names, [&](const std::string& name) {
      const Result<common::Node> node = inspect_node(client, name);
      return node && node->id() == self;
    });
    if (own != names.end()) std::rotate(own, own + 1, names.end());
  }
  for (const std::string& name : names) {
    control::UpdateNodeRequest request;
    request.set_node(name);
    request.mutable_spec()->set_role(command.promote ? common::ROLE_MANAGER : common::ROLE_WORKER);
    request.add_fields("role");
    SHOAL_TRY(client.call(kUpdateNode, request));
    if (!command.promote && &name == &names.front()) std::cerr << kFormerManagerAdvice;
    out += "Node " + name +
           (command.promote ? " promoted to a manager.\n" : " demoted to a worker.\n");
  }
  return ok_status();
}

Status remove_nodes(Client& client, const NodeRemoveCommand& command, std::string& out) {
  for (const std::string& name : command.nodes) {
    control::RemoveNodeRequest request;
    request.set_node(name);
    request.set_force(command.force);
    SHOAL_TRY(client.call(kRemoveNode, request));
    if (&name == &command.nodes.front()) std::cerr << kRemovedNodeAdvice;
    out += name + "\n";
  }
  return ok_status();
}

}  // namespace shoal::cli

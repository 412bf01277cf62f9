#include "cli/client/execute.h"

#include <iostream>
#include <map>

#include "api/view/endpoint_view.h"
#include "api/view/network_view.h"
#include "api/view/node_view.h"
#include "api/view/released_shapes.h"
#include "api/view/status_view.h"
#include "base/codec/unicode.h"
#include "base/runtime/prompt.h"
#include "base/runtime/standard_streams.h"
#include "base/types/time.h"
#include "cli/client/cluster/backup_file.h"
#include "cli/client/cluster/ca_command.h"
#include "cli/client/cluster/cluster_update.h"
#include "cli/client/cluster/node_commands.h"
#include "cli/client/cluster/raft_view.h"
#include "cli/client/containers/container_commands.h"
#include "cli/client/containers/container_control.h"
#include "cli/client/filters.h"
#include "cli/client/networks/expose_commands.h"
#include "cli/client/networks/network_commands.h"
#include "cli/client/registries/registry_commands.h"
#include "cli/client/remote/vpn_command.h"
#include "cli/client/services/file_commands.h"
#include "cli/client/services/port_forward.h"
#include "cli/client/services/service_commands.h"
#include "cli/client/storage/storage_commands.h"
#include "cli/client/storage/volume_commands.h"
#include "cli/client/system/docker_client.h"
#include "cli/client/system/stack_wait.h"
#include "cli/client/system/system_commands.h"
#include "cli/client/terminal/columns.h"
#include "cli/compose/command.h"
#include "cli/deploy/command.h"
#include "cli/deploy/project_command.h"
#include "cli/diagnose/commands.h"
#include "cli/migrate/command.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

constexpr char kOpenBackup[] =
    "Keep this file secret. It contains the cluster's CA key, the join tokens and all secrets, so "
    "anyone who reads it can impersonate any node.\n";
constexpr char kLockedBackup[] =
    "The backup is encrypted because autolock is enabled. `shoal restore` will ask for the current "
    "unlock key. Store that key separately from this file.\n";
constexpr char kLockedCluster[] =
    "Autolock is still enabled, so this manager is locked when it restarts. The unlock key is the "
    "one from the time of the backup ('shoal unlock-key' shows it).\n";
constexpr char kAfterRefounding[] =
    "The former managers become workers when they reconnect, unless they have a quorum and newer "
    "changes; 'shoal status' then asks you to choose a side. Add managers with 'shoal node promote "
    "NODE', and remove permanently lost nodes with 'shoal node rm --force NODE'.\n";

control::InitRequest first_manager(const AddressFlags& addresses) {
  control::InitRequest request;
  request.set_advertise_addr(addresses.advertise_addr);
  request.set_listen_addr(addresses.listen_addr);
  request.set_data_path_addr(addresses.data_path_addr);
  request.set_gossip_port(addresses.gossip_port);
  request.set_availability(availability_of(addresses.availability));
  return request;
}

std::string unlock_help(const std::string& key) {
  return "To unlock a manager after it restarts, run the `shoal unlock`\ncommand and provide the "
         "following key:\n\n    " +
         key +
         "\n\nPlease remember to store this key in a password manager, since without it you\n"
         "will not be able to restart the manager.\n";
}

class Executor {
 public:
  Executor(const Invocation& invocation, Client& client, std::string& out, int& code)
      : invocation_(invocation),
        output_(invocation.output),
        client_(client),
        out_(out),
        code_(code) {}

  Status operator()(const InitCommand& command) {
    control::InitRequest request = first_manager(command.addresses);
    request.set_data_path_port(command.data_path_port);
    for (const auto& pool : command.default_addr_pools) request.add_default_addr_pools(pool);
    request.set_default_addr_pool_mask_length(command.default_addr_pool_mask_length);
    request.set_force_new_cluster(command.force_new_cluster);
    request.set_cert_expiry_seconds(command.cert_expiry_seconds);
    request.set_autolock(command.autolock);
    request.set_encrypt_by_default(command.encrypt_by_default.value_or(false));
    request.set_clear_by_default(!command.encrypt_by_default.value_or(true));
    request.set_dispatcher_heartbeat_ms(command.heartbeat_ms);
    const auto response = SHOAL_TRY(client_.call(kInit, request));
    if (command.force_new_cluster) {
      out_ += "This node (" + response.node_id() + ") is now the only manager of the cluster, at " +
              response.manager_address() + ".\n\n" + kAfterRefounding;
      return ok_status();
    }
    out_ += init_text(response);
    if (!response.unlock_key().empty()) out_ += "\n" + unlock_help(response.unlock_key());
    return ok_status();
  }

  Status operator()(const UpdateCommand& command) {
    const std::string unlock_key = SHOAL_TRY(update_cluster(client_, command));
    out_ += "Cluster updated.\n";
    if (!unlock_key.empty()) out_ += unlock_help(unlock_key);
    return ok_status();
  }

  Status operator()(const CaCommand& command) { return execute_ca_command(client_, command, out_); }

  Status operator()(const UnlockCommand&) {
    control::UnlockRequest request;
    request.set_unlock_key(SHOAL_TRY(read_secret("Please enter unlock key: ")));
    SHOAL_TRY(client_.call(kUnlock, request));
    return ok_status();
  }

  Status operator()(const UnlockKeyCommand& command) {
    control::GetUnlockKeyRequest request;
    request.set_rotate(command.rotate);
    const auto response = SHOAL_TRY(client_.call(kGetUnlockKey, request));
    if (response.unlock_key().empty()) {
      return conflict(
          "no unlock key is set, because autolock is disabled: enable it with `shoal update "
          "--autolock=true`");
    }
    if (output_.quiet) {
      out_ += response.unlock_key() + "\n";
      return ok_status();
    }
    if (command.rotate) out_ += "Successfully rotated manager unlock key.\n\n";
    out_ += unlock_help(response.unlock_key());
    return ok_status();
  }

  Status operator()(const JoinCommand& command) {
    control::JoinRequest request;
    request.set_token(command.token);
    for (const auto& remote : command.remotes) request.add_remotes(remote);
    request.set_advertise_addr(command.addresses.advertise_addr);
    request.set_listen_addr(command.addresses.listen_addr);
    request.set_data_path_addr(command.addresses.data_path_addr);
    request.set_gossip_port(command.addresses.gossip_port);
    request.set_availability(availability_of(command.addresses.availability));
    out_ += join_text(SHOAL_TRY(client_.call(kJoin, request)));
    return ok_status();
  }

  Status operator()(const LeaveCommand& command) {
    control::LeaveRequest request;
    request.set_force(command.force);
    SHOAL_TRY(client_.call(kLeave, request));
    out_ += "Node left the cluster.\n";
    return ok_status();
  }

  Status operator()(const JoinTokenCommand& command) {
    control::GetJoinTokenRequest request;
    request.set_role(command.role == "manager" ? common::ROLE_MANAGER : common::ROLE_WORKER);
    request.set_rotate(command.rotate);
    const auto response = SHOAL_TRY(client_.call(kGetJoinToken, request));
    if (output_.quiet) {
      out_ += response.token() + "\n";
      return ok_status();
    }
    if (command.rotate)
      out_ += "The " + command.role + " token was rotated; the old token is no longer valid.\n\n";
    out_ += "To add a " + command.role + ", run this on another host:\n\n    shoal join --token " +
            response.token() + " " + response.manager_address() + "\n";
    return ok_status();
  }

  Status operator()(const StatusCommand&) {
    const auto response = SHOAL_TRY(client_.call(kStatus, control::StatusRequest()));
    if (output_.json) {
      out_ += status_document(response).json(4) + "\n";
    } else if (!output_.format.empty()) {
      out_ += SHOAL_TRY(render_list(output_.format, {}, {status_document(response)}));
    } else {
      out_ += status_text(response);
    }
    return ok_status();
  }

  Status operator()(const RaftStatusCommand&) {
    const auto response = SHOAL_TRY(client_.call(kGetRaftStatus, control::GetRaftStatusRequest()));
    if (output_.json) {
      out_ += raft_document(response).json(4) + "\n";
    } else if (!output_.format.empty()) {
      out_ += SHOAL_TRY(render_list(output_.format, {}, {raft_document(response)}));
    } else {
      out_ += SHOAL_TRY(raft_text(response));
    }
    return ok_status();
  }

  Status operator()(const RaftYieldCommand&) {
    control::UpdateClusterRequest request;
    request.add_fields("yield");
    SHOAL_TRY(client_.call(kUpdateCluster, request));
    out_ +=
        "The former managers become workers of the newer cluster. Each keeps its superseded state "
        "for 7 days.\n";
    return ok_status();
  }

  Status operator()(const RaftForgetCommand&) {
    control::UpdateClusterRequest request;
    request.add_fields("forget");
    SHOAL_TRY(client_.call(kUpdateCluster, request));
    out_ += "The split has ended. It begins again if the other side returns.\n";
    return ok_status();
  }

  Status operator()(const BackupCommand& command) {
    const bool piped = command.file == "-";
    SHOAL_TRY(piped ? check_output_is_redirected("a backup") : check_new_file(command.file));
    const auto backup = SHOAL_TRY(client_.backup());
    if (piped) {
      SHOAL_TRY(write_secret_output(backup.file));
      std::cerr << (backup.locked ? kLockedBackup : kOpenBackup);
      return ok_status();
    }
    SHOAL_TRY(write_secret_file(command.file, backup.file));
    out_ += "Wrote the cluster's state to " + command.file + " (" +
            std::to_string(backup.file.size()) + " bytes).\n" +
            (backup.locked ? kLockedBackup : kOpenBackup);
    return ok_status();
  }

  Status operator()(const RestoreCommand& command) {
    const std::string file = SHOAL_TRY(read_backup_file(command.file));
    const auto response = SHOAL_TRY(restored(command, file));
    out_ +=
        "This node (" + response.node_id() + ") is now the only manager of cluster " +
        response.cluster_id() + ", at " + response.manager_address() + ", as of " +
        to_rfc3339({response.taken_at()}) + ": " + std::to_string(response.networks()) +
        " networks, " + std::to_string(response.endpoints()) + " endpoints, " +
        std::to_string(response.nodes()) + " other nodes.\n\n" + kAfterRefounding +
        "If no node has reconnected after 30 seconds, run 'shoal join' with this address on one "
        "of them. It keeps its tasks, and the others follow it.\n"
        "The join tokens are new, and earlier ones admit no node: 'shoal join-token' shows them.\n";
    if (response.locked()) out_ += kLockedCluster;
    if (!response.port_notice().empty()) out_ += "\n" + response.port_notice();
    return ok_status();
  }

  Status operator()(const NodeListCommand& command) {
    const auto response =
        SHOAL_TRY(list_filtered(client_, kListNodes, kFindNodes, {}, command.filters));
    Value::Array rows;
    for (const auto& node : response.nodes()) {
      rows.push_back(node_row(node, full_ids()));
      // Scripts read the table by its columns, so the warnings go to stderr.
      for (const auto& warning : node.health()) {
        std::cerr << "WARNING: node " << escape_line(node.description().hostname()) << ": "
                  << health_text(warning) << "\n";
      }
    }
    const bool with_paths = std::ranges::any_of(response.nodes(), has_indirect_paths);
    return print_list(node_columns(with_paths), output_.json ? rows : sorted_by("Hostname", rows));
  }

  Status operator()(const NodeInspectCommand& command) {
    return inspect_nodes(client_, output_, command, out_);
  }

  Status operator()(const NodeRoleCommand& command) { return change_roles(client_, command, out_); }

  Status operator()(const NodeUpdateCommand& command) {
    return update_node(client_, command, out_);
  }

  Status operator()(const NodeRemoveCommand& command) {
    return remove_nodes(client_, command, out_);
  }

  Status operator()(const NetworkCreateCommand& command) {
    const auto response = SHOAL_TRY(create_network(client_, command));
    for (const auto& warning : response.warnings()) std::cerr << "WARNING: " << warning << "\n";
    if (!output_.quiet) out_ += response.network().id() + "\n";
    return ok_status();
  }

  Status operator()(const NetworkListCommand& command) {
    const auto response = SHOAL_TRY(list_networks(client_, command.filters));
    Value::Array rows;
    for (const auto& network : response.networks())
      rows.push_back(network_row(network, full_ids()));
    return print_list(kNetworkColumns, output_.json ? rows : sorted_by("Name", rows));
  }

  Status operator()(const VolumeCommand& command) {
    return execute_volume_command(client_, output_, command, out_);
  }

  Status operator()(const NetworkPruneCommand& command) {
    return prune_networks(client_, command, out_);
  }
  Status operator()(const NetworkConnectCommand& command) {
    return connect_network(client_, command);
  }

  Status operator()(const NetworkExposeCommand& command) {
    return execute_expose_command(client_, output_, command, out_);
  }

  Status operator()(const NetworkInspectCommand& command) {
    Value::Array items;
    for (const auto& name : command.networks) {
      control::InspectNetworkRequest request;
      request.set_network(name);
      items.push_back(network_document(SHOAL_TRY(client_.call(kInspectNetwork, request))));
    }
    return print_inspect(items);
  }

  Status operator()(const NetworkRemoveCommand& command) {
    return remove_networks(client_, command, out_);
  }

  Status operator()(const AttachCommand& command) {
    return attach_namespace(client_, output_, command, out_);
  }

  Status operator()(const DetachCommand& command) {
    control::DetachRequest request;
    request.set_network(command.network);
    request.set_endpoint(command.endpoint);
    request.set_force(command.force);
    SHOAL_TRY(client_.call(kDetach, request));
    return ok_status();
  }

  Status operator()(const EndpointListCommand& command) {
    control::ListEndpointsRequest request;
    request.set_network(command.network);
    const auto response = SHOAL_TRY(client_.call(kListEndpoints, request));
    const auto networks = SHOAL_TRY(network_names(client_));
    const auto hostnames = hostnames_of_members(client_);
    Value::Array rows;
    for (const auto& endpoint : response.endpoints()) {
      const auto network = networks.find(endpoint.network_id());
      const auto host = hostnames.find(endpoint.node_id());
      rows.push_back(endpoint_row(endpoint, network == networks.end() ? "" : network->second,
                                  host == hostnames.end() ? "" : host->second, full_ids()));
    }
    return print_list(kEndpointColumns, output_.json ? rows : sorted_by("Name", rows));
  }

  Status operator()(const EndpointInspectCommand& command) {
    Value::Array items;
    for (const auto& name : command.endpoints) {
      control::InspectEndpointRequest request;
      request.set_network(command.network);
      request.set_endpoint(name);
      const auto response = SHOAL_TRY(client_.call(kInspectEndpoint, request));
      items.push_back(endpoint_document(response.endpoint(), response.network()));
    }
    return print_inspect(items);
  }

  Status operator()(const ContainerCommand& command) {
    return execute_container_command(client_, output_, command, out_, code_);
  }

  Status operator()(const ContainerControlCommand& command) {
    return execute_container_control(client_, output_, command, out_);
  }

  Status operator()(const StorageCommand& command) {
    return execute_storage_command(client_, output_, command, out_);
  }
  Status operator()(const DiagnoseCommand& command) {
    return std::visit(
        [this](const auto& one) { return run_diagnosis(client_, output_, one, out_, code_); },
        command);
  }
  Status operator()(const DeployCommand& command) { return deploy::execute(client_, command); }
  Status operator()(const ProjectCommand& command) {
    return deploy::execute(client_, output_, command, out_);
  }
  Status operator()(const PortForwardCommand& command) { return forward_port(client_, command); }
  Status operator()(const VpnCommand& command) { return run_vpn(invocation_, command); }
  Status operator()(const MigrateCommand& command) {
    return migrate::execute_migration(client_, output_, command, out_, code_);
  }
  Status operator()(const SystemCommand& command) {
    return execute_system_command(client_, output_, command, out_);
  }

  Status operator()(const ServiceCommand& command) {
    return execute_service_command(client_, output_, command, out_);
  }

  Status operator()(const DockerCommand& command) {
    if (command.name == "compose") return compose::execute(client_, command, out_, code_);
    if (const auto stack = awaited_stack(command.arguments); stack && command.name == "stack") {
      return deploy_and_await_stack(client_, command, *stack, code_);
    }
    return run_docker_client(command, client_.socket());
  }
  Status operator()(const RegistryCommand& command) {
    return execute_registry_command(client_, command, out_);
  }
  Status operator()(const FileCommand& command) {
    return execute_file_command(client_, output_, command, out_);
  }

 private:
  // Programs get whole ids; people get short ones.
  bool full_ids() const { return output_.no_trunc || output_.json || output_.quiet; }

  // Asks for the unlock key when the backup turns out to need it.
  Result<control::RestoreResponse> restored(const RestoreCommand& command,
                                            const std::string& file) {
    const auto settings = first_manager(command.addresses);
    std::string key;
    if (!command.unlock_key_file.empty()) {
      key = SHOAL_TRY(read_secret("Please enter unlock key: ", command.unlock_key_file));
    }
    auto response = client_.restore(settings, file, key);
    if (response || response.error().code != ErrorClass::kUnauthenticated) return response;
    if (command.file == "-") {
      return unauthenticated(
          "the backup on standard input is locked: name the file with its unlock key in "
          "--unlock-key-file");
    }
    const auto typed = read_secret("This backup is locked. Please enter its unlock key: ");
    if (!typed) return response;  // which says what is missing
    return client_.restore(settings, file, *typed);
  }

  Status print_list(const std::vector<Column>& columns, const Value::Array& rows) {
    if (output_.json) {
      out_ += Value(rows).json(4) + "\n";
    } else if (output_.quiet) {
      out_ += SHOAL_TRY(render_list("{{.ID}}", columns, rows));
    } else {
      out_ += SHOAL_TRY(render_list(output_.format, columns, rows));
    }
    return ok_status();
  }
  Status print_inspect(const Value::Array& items) {
    out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

  const Invocation& invocation_;
  const Output& output_;
  Client& client_;
  std::string& out_;
  int& code_;
};

}  // namespace

Status execute(const Invocation& invocation, Client& client, std::string& out, int& code) {
  for (const auto& warning : invocation.warnings) std::cerr << "WARNING: " << warning << "\n";
  return std::visit(Executor(invocation, client, out, code), invocation.command);
}

}  // namespace shoal::cli

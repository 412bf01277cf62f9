#include <CLI/CLI.hpp>

#include "base/version/version.h"
#include "cli/commands/arguments.h"
#include "cli/commands/ca_parse.h"
#include "cli/commands/cluster_flags.h"
#include "cli/commands/command_builder.h"
#include "cli/commands/completion.h"
#include "cli/commands/container_control_parse.h"
#include "cli/commands/container_parse.h"
#include "cli/commands/diagnose_parse.h"
#include "cli/commands/endpoint_flags.h"
#include "cli/commands/file_parse.h"
#include "cli/commands/flag_conflicts.h"
#include "cli/commands/help.h"
#include "cli/commands/invocation.h"
#include "cli/commands/network_parse.h"
#include "cli/commands/node_flag.h"
#include "cli/commands/option_kinds.h"
#include "cli/commands/port_forward_parse.h"
#include "cli/commands/registry_parse.h"
#include "cli/commands/service_parse.h"
#include "cli/commands/spellings.h"
#include "cli/commands/storage_parse.h"
#include "cli/commands/suggestions.h"
#include "cli/commands/system_parse.h"
#include "cli/commands/volume_parse.h"

namespace shoal::cli {
namespace {

constexpr char kDefaultSocket[] = "/run/shoal/shoal.sock";
constexpr uint32_t kDefaultTimeoutSeconds = 30;

// Builds the command tree; each leaf's callback writes the command it stands for.
class Parser : CommandBuilder {
 public:
  // `command` is the top-level command that will be parsed, or empty if it is not known.
  Parser(CLI::App& app, Invocation& invocation, const std::string& command)
      : CommandBuilder(app, invocation) {
    invocation_.socket = kDefaultSocket;
    invocation_.timeout_seconds = kDefaultTimeoutSeconds;
    app_.require_subcommand(1);
    app_.set_version_flag("-v,--version", "shoal version " + version_and_commit());
    app_.add_option("-H,--host", invocation_.host,
                    "Use another host's daemon: ssh://[USER@]HOST[:PORT]")
        ->check([](const std::string& url) { return url.empty() ? "the value is empty" : ""; });
    app_.add_option("--socket", invocation_.socket, "Path of the daemon's socket")
        ->capture_default_str();
    app_.add_option("--timeout", invocation_.timeout_seconds,
                    "Seconds to wait for each reply from the daemon; does not limit image "
                    "transfers, logs, or waiting for a container")
        ->check(CLI::Range(1, 3600))
        ->capture_default_str();
    app_.formatter(help_formatter());
    // Building the whole tree takes longer than most calls to the daemon.
    if (!add_frequent_command(command)) add_all_commands();
    add_node_flags(app_, invocation_);
  }

  std::variant<Invocation, Message> run(std::vector<std::string> arguments, DockerCommand docker) {
    auto checked = checked_arguments(app_, arguments);
    if (!checked) return Message{"shoal: " + checked.error().message + "\n", 2};
    arguments = std::move(*checked);
    std::reverse(arguments.begin(), arguments.end());  // CLI11 takes them last first
    try {
      app_.parse(std::move(arguments));
    } catch (const CLI::CallForVersion& version) {
      return Message{std::string(version.what()) + "\n", 0};
    } catch (const CLI::CallForHelp&) {
      return Message{app_.help(), 0, true};
    } catch (const CLI::ParseError& error) {
      return usage_error(unknown_.empty() ? sentence_of(error) : unknown_);
    }
    if (!text_.empty()) return Message{text_, 0};
    const std::string& typed = app_.get_subcommands().front()->get_name();
    if (is_docker_command(typed)) {
      if (docker.name.empty() || app_.count("--timeout") != 0) {
        return usage_error("only -H and --socket may precede `stack`, `compose` or `build`");
      }
      invocation_.command = std::move(docker);
    }
    if (auto refused = cross_check(invocation_)) return Message{"shoal: " + *refused + "\n", 2};
    if (const Status checked = check_flag_conflicts(app_, invocation_); !checked) {
      return usage_error(checked.error().message);
    }
    invocation_.verb = typed;
    invocation_.containers = named_containers(*app_.get_subcommands().front());
    return invocation_;
  }

  // Must precede run(), which knows only the top-level spelling of each command.
  std::vector<std::string> respelled(const std::vector<std::string>& typed) {
    Respelled out = respell(app_, typed);
    unknown_ = std::move(out.unknown);
    typed_ = std::move(out.command);
    return std::move(out.arguments);
  }

 private:
  bool add_frequent_command(const std::string& name) {
    if (name != "attach" && name != "detach") {
      return add_container_command(app_, name, invocation_.output, take_container_);
    }
    add_endpoint_commands(app_, invocation_);
    return true;
  }

  void add_all_commands() {
    add_cluster_commands();
    add_state_commands();
    add_node_commands();
    add_network_commands(app_, invocation_);
    add_endpoint_commands(app_, invocation_);
    add_container_commands(app_, invocation_.output, take_container_);
    add_container_control_commands(app_, invocation_);
    add_volume_commands(app_, invocation_.output, [this](VolumeCommand command) {
      invocation_.command = std::move(command);
    });
    add_service_commands(
        app_, *app_.get_subcommand("node"), invocation_.output,
        [this](ServiceCommand command) { invocation_.command = std::move(command); });
    add_service_exec(*app_.get_subcommand("service"), invocation_.output, take_container_);
    add_registry_commands(
        app_, [this](RegistryCommand typed) { invocation_.command = std::move(typed); });
    add_file_commands(app_, invocation_.output,
                      [this](FileCommand command) { invocation_.command = std::move(command); });
    add_completion();
    add_deploy_command(app_, invocation_);
    add_project_commands(app_, invocation_);
    add_port_forward_command(app_, invocation_);
    add_vpn_command(app_, invocation_);
    add_docker_commands(app_);
    add_system_commands(app_, invocation_);
    add_storage_commands(app_, invocation_);
    add_container_update(*app_.get_subcommand("container"), invocation_);
    add_diagnose_commands(app_, invocation_);
    add_migrate_commands(app_, invocation_);
    add_spellings(app_);
  }

  Message usage_error(const std::string& message) const {
    return {"shoal: " + message + "\nRun '" + typed_ + " --help' for usage.\n", 2};
  }

  // Of a word that means nothing here CLI11 says only that something else is missing.
  std::string sentence_of(const CLI::ParseError& error) const {
    const std::vector<std::string> extras = app_.remaining(true);
    if (extras.empty() || dynamic_cast<const CLI::RequiredError*>(&error) == nullptr) {
      return error.what();
    }
    return "\"" + extras.front() + "\" is not a valid command or flag here";
  }

  void add_cluster_commands() {
    auto [init, init_command] = leaf<InitCommand>(
        &app_, "init", "Initialize a cluster with this host as its first manager");
    add_addresses(init, init_command->addresses);
    init->add_flag(
        "--force-new-cluster", init_command->force_new_cluster,
        "Recover from a lost quorum: keep the cluster state and make this node the only manager");
    init->add_option("--data-path-port", init_command->data_path_port,
                     "UDP port for VXLAN traffic, 1024 to 49151 (default 4789)");
    add_repeatable(
        init, "--default-addr-pool", init_command->default_addr_pools,
        "Address pool for overlay subnets, in CIDR format; repeatable (default 10.0.0.0/8)");
    init->add_option("--default-addr-pool-mask-length", init_command->default_addr_pool_mask_length,
                     "Prefix length of the subnets allocated from the address pool (default 24)");
    add_seconds_option(
        *init, "--cert-expiry",
        [command = init_command](uint64_t seconds) {
          command->cert_expiry_seconds = std::max<uint64_t>(1, seconds);
        },
        "Validity period of node certificates, at least 1h; nodes renew them automatically "
        "(default 2160h)");

    add_heartbeat(init, init_command->heartbeat_ms);
    init->add_flag("--autolock", init_command->autolock,
                   "Require an unlock key to start a stopped manager")
        ->check(boolean_value());
    add_encrypt_by_default(init, init_command->encrypt_by_default);

    auto [join, join_command] =
        leaf<JoinCommand>(&app_, "join", "Join a cluster as a worker or manager");
    add_addresses(join, join_command->addresses);
    join->add_option("--token", join_command->token, "Join token, from `shoal join-token`")
        ->required();
    join->add_option("MANAGER", join_command->remotes, "Address of a manager: HOST:PORT")
        ->required();

    auto [leave, leave_command] = leaf<LeaveCommand>(&app_, "leave", "Leave the cluster");
    leave->add_flag("-f,--force", leave_command->force,
                    "Leave even if this node is a manager or has attached endpoints");

    auto [token, token_command] =
        leaf<JoinTokenCommand>(&app_, "join-token", "Display or rotate a join token");
    token->add_option("ROLE", token_command->role, "Role that the token grants: worker or manager")
        ->required()
        ->check(CLI::IsMember({"worker", "manager"}));
    token->add_flag("--rotate", token_command->rotate,
                    "Generate a new token and invalidate the old one");
    token->add_flag("-q,--quiet", invocation_.output.quiet, "Only display the token");

    auto [update, update_command] =
        leaf<UpdateCommand>(&app_, "update", "Update the cluster's settings");
    update
        ->add_flag_function(
            "--autolock",
            [command = update_command](int64_t value) { command->autolock = value > 0; },
            "Require an unlock key to start a stopped manager: true or false")
        ->check(boolean_value());

    add_heartbeat(update, update_command->heartbeat_ms);
    add_encrypt_by_default(update, update_command->encrypt_by_default);
    add_seconds_option(
        *update, "--cert-grace",
        [command = update_command](uint64_t seconds) { command->cert_grace_seconds = seconds; },
        "How long a worker can still renew an expired certificate (default 8760h)");
    add_seconds_option(
        *update, "--eviction-hold",
        [command = update_command](uint64_t seconds) { command->eviction_hold_seconds = seconds; },
        "How long tasks stay on nodes that fell silent together; 0 turns this off (default 5m)");
    add_ca_command(app_, [this](CaCommand typed) { invocation_.command = typed; });

    leaf<UnlockCommand>(&app_, "unlock",
                        "Unlock this manager with a key from the terminal or standard input");
    auto [unlock_key, unlock_key_command] =
        leaf<UnlockKeyCommand>(&app_, "unlock-key", "Display or rotate the unlock key");
    unlock_key->add_flag("--rotate", unlock_key_command->rotate, "Generate a new unlock key");
    unlock_key->add_flag("-q,--quiet", invocation_.output.quiet, "Only display the key");

    auto [status, status_command] =
        leaf<StatusCommand>(&app_, "status", "Show this node's cluster status and warnings");
    status->add_flag("--json", invocation_.output.json, "Print JSON");
    status->add_option("--format", invocation_.output.format,
                       "Output format: 'json' or a Go template");
    (void)status_command;
  }

  void add_state_commands() {
    CLI::App* raft = app_.add_subcommand("raft", "Inspect Raft consensus among the managers");
    raft->require_subcommand(1);
    CLI::App* status =
        leaf<RaftStatusCommand>(raft, "status",
                                "Show the leader, the quorum and each manager's Raft log")
            .first;
    status->add_flag("--json", invocation_.output.json, "Print JSON");
    status->add_option("--format", invocation_.output.format,
                       "Output format: 'json' or a Go template");
    leaf<RaftYieldCommand>(raft, "yield",
                           "End a split: give up this side's state and join the newer cluster");
    leaf<RaftForgetCommand>(raft, "forget", "End a split whose other side no longer exists");

    auto [backup, backup_command] = leaf<BackupCommand>(
        &app_, "backup", "Back up the cluster state, including its keys and secrets, to a file");
    backup->add_option("FILE", backup_command->file, "New backup file, or - for standard output")
        ->required();

    auto [restore, restore_command] = leaf<RestoreCommand>(
        &app_, "restore", "Restore a cluster from a backup, with this host as its only manager");
    restore
        ->add_option("FILE", restore_command->file,
                     "Backup file created by `shoal backup`, or - for standard input")
        ->required();
    restore->add_option("--unlock-key-file", restore_command->unlock_key_file,
                        "Read the unlock key of an encrypted backup from a file (default: the "
                        "terminal or standard input)");
    add_addresses(restore, restore_command->addresses);
  }

  void add_node_commands() {
    CLI::App* node = app_.add_subcommand("node", "Manage cluster nodes");
    node->require_subcommand(1);
    auto [list, list_command] = leaf<NodeListCommand>(node, "ls", "List nodes");
    add_repeatable(
        list, "-f,--filter", list_command->filters,
        "Filter by KEY=VALUE (keys: id, label, membership, name, node.label, role); repeatable");
    add_list_output(list);

    auto [inspect, inspect_command] = leaf<NodeInspectCommand>(
        node, "inspect", "Display detailed information on one or more nodes");
    inspect->add_option("NODE", inspect_command->nodes, "Node ID, hostname or 'self'")->required();
    inspect->add_flag("--pretty", inspect_command->pretty, "Print a summary instead of JSON");
    add_inspect_output(inspect);

    for (const bool promote : {true, false}) {
      auto [app, command] =
          promote ? leaf<NodeRoleCommand>(node, "promote", "Promote one or more workers to manager")
                  : leaf<NodeRoleCommand>(node, "demote", "Demote one or more managers to worker");
      command->promote = promote;
      app->add_option("NODE", command->nodes, "Node ID or hostname")->required();
    }

    auto [update, update_command] = leaf<NodeUpdateCommand>(node, "update", "Update a node");
    update->add_option("NODE", update_command->node, "Node ID or hostname")->required();
    update
        ->add_option("--availability", update_command->availability,
                     "Availability of the node: active, pause or drain")
        ->check(CLI::IsMember({"active", "pause", "drain"}));
    update->add_option("--role", update_command->role, "Role of the node: worker or manager")
        ->check(CLI::IsMember({"worker", "manager"}));
    add_pairs(update, "--label-add", update_command->label_add,
              "Add or update a node label: KEY=VALUE; repeatable");
    add_repeatable(update, "--label-rm", update_command->label_rm,
                   "Remove a node label by its key; repeatable");

    auto [remove, remove_command] =
        leaf<NodeRemoveCommand>(node, "rm", "Remove one or more nodes from the cluster");
    remove->add_option("NODE", remove_command->nodes, "Node ID or hostname")->required();
    remove->add_flag("-f,--force", remove_command->force, "Remove the node even if it is still up");
  }

  void add_completion() {
    CLI::App* completion = app_.add_subcommand("completion", "Print a shell completion script");
    auto shell = std::make_shared<std::string>();
    completion->add_option("SHELL", *shell, "Shell to generate the script for: bash, fish or zsh")
        ->required()
        ->check(CLI::IsMember({"bash", "fish", "zsh"}));
    completion->callback([this, shell] { text_ = completion_script(app_, *shell); });
  }

  const std::function<void(ContainerCommand)> take_container_ = [this](ContainerCommand command) {
    invocation_.command = std::move(command);
  };
  std::string text_;
  std::string typed_;    // the command, as in Respelled
  std::string unknown_;  // the error for an unknown command or flag, if there is one
};

}  // namespace

std::variant<Invocation, Message> parse(const std::vector<std::string>& arguments) {
  CLI::App app("Run containers and services on overlay networks that span a cluster of hosts",
               "shoal");
  Invocation invocation;
  Parser parser(app, invocation, leading_command(arguments));
  std::vector<std::string> own = arguments;
  DockerCommand docker = split_docker_command(own);
  return parser.run(parser.respelled(own), std::move(docker));
}

}  // namespace shoal::cli

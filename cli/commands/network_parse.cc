#include "cli/commands/network_parse.h"

#include "cli/commands/cluster_flags.h"
#include "cli/commands/command_builder.h"
#include "cli/commands/endpoint_flags.h"
#include "cli/commands/option_kinds.h"

namespace shoal::cli {
namespace {

class NetworkCommands : CommandBuilder {
 public:
  using CommandBuilder::CommandBuilder;

  void add_network_commands() {
    CLI::App* network = app_.add_subcommand("network", "Manage networks");
    network->require_subcommand(1);
    auto [create, command] = leaf<NetworkCreateCommand>(network, "create", "Create a network");
    create->add_option("NAME", command->name, "Network name")->required();
    create->add_option("-d,--driver", command->driver,
                       "Network driver: bridge, overlay, macvlan, ipvlan or a plugin (default: an "
                       "attachable overlay on a manager, otherwise bridge)");
    create
        ->add_option("--scope", command->scope,
                     "Scope of the network: local (this host) or swarm (the cluster) (default: the "
                     "driver's scope)")
        ->check(CLI::IsMember({"local", "swarm"}));
    create->add_flag("--attachable", command->attachable,
                     "Allow standalone containers and `shoal attach` on an overlay network");
    create->callback([&invocation = invocation_, create = create, command = command] {
      command->not_attachable = create->count("--attachable") > 0 && !command->attachable;
      invocation.command = *command;
    });
    create->add_flag("--internal", command->internal,
                     "Restrict external access to and from the network");
    create->add_flag("--ipv4", command->ipv4, "Enable IPv4 address assignment (default true)")
        ->check(boolean_value());
    create->add_flag("--ipv6", command->ipv6, "Enable IPv6 address assignment")
        ->check(boolean_value());
    create->add_flag("--ingress", command->ingress,
                     "Create the ingress network for the routing mesh");
    add_repeatable(create, "--subnet", command->subnets, "Subnet in CIDR format; repeatable");
    add_repeatable(create, "--gateway", command->gateways,
                   "Gateway address for one of the subnets; repeatable");
    add_repeatable(
        create, "--ip-range", command->ip_ranges,
        "Allocate addresses only from this range of a subnet, in CIDR format; repeatable");
    add_pairs(create, "--aux-address", command->aux_addresses,
              "Reserve an address so that it is never allocated: NAME=IP; repeatable");
    add_pairs(create, "-o,--opt", command->options, "Set a driver option: KEY=VALUE; repeatable");
    add_pairs(create, "--label", command->labels, "Set a label: KEY=VALUE; repeatable");
    create->add_option("--ipam-driver", command->ipam_driver,
                       "IP address management (IPAM) plugin (default: the built-in driver)");
    add_pairs(create, "--ipam-opt", command->ipam_options,
              "Set an IPAM plugin option: KEY=VALUE; repeatable");
    create->add_flag("--config-only", command->config_only,
                     "Create a config-only network for use with --config-from");
    create->add_option("--config-from", command->config_from,
                       "Config-only network from which to copy subnets, options and labels");
    create->add_flag("-q,--quiet", invocation_.output.quiet, "Do not print the network ID");

    auto [list, list_command] = leaf<NetworkListCommand>(network, "ls", "List networks");
    add_filters(list, "-f,--filter", list_command->filters);
    add_list_output(list);
    auto [inspect, inspect_command] = leaf<NetworkInspectCommand>(
        network, "inspect", "Display detailed information on one or more networks");
    inspect->add_option("NETWORK", inspect_command->networks, "Network name or ID")->required();
    add_inspect_output(inspect);
    auto [remove, remove_command] =
        leaf<NetworkRemoveCommand>(network, "rm", "Remove one or more networks");
    remove->add_option("NETWORK", remove_command->networks, "Network name or ID")->required();
    remove->add_flag("-f,--force", remove_command->force, "Ignore networks that do not exist");
    add_network_update(network);
    add_network_uses(network);
    add_network_expose(network);
  }

  void add_network_expose(CLI::App* network) {
    auto [expose, command] = leaf<NetworkExposeCommand>(
        network, "expose", "Let all users of this node connect into an overlay network");
    CLI::Option* const named = expose->add_option_function<std::string>(
        "NETWORK", [command = command](const std::string& name) { command->network = name; },
        "Network name or ID; without it, list the exposed networks");
    expose
        ->add_option("--name", command->name,
                     "Name of this node's endpoint in network policies (default: host-HOSTNAME)")
        ->needs(named);
    expose->add_option("--format", invocation_.output.format,
                       "Format the output with a Go template, or 'json'");
    expose->add_flag("--json", invocation_.output.json, "Print JSON");
    expose->add_flag("-q,--quiet", invocation_.output.quiet,
                     "Print nothing, or only the names in a list");
    auto [unexpose, undo] = leaf<NetworkExposeCommand>(
        network, "unexpose", "Stop this node's users from connecting into an overlay network");
    undo->undo = true;
    unexpose
        ->add_option_function<std::string>(
            "NETWORK", [undo = undo](const std::string& name) { undo->network = name; },
            "Network name or ID")
        ->required();
  }

  void add_network_update(CLI::App* network) {
    const auto command = std::make_shared<NetworkUpdateCommand>();
    const auto attachable = std::make_shared<bool>(false);
    CLI::App* update =
        network->add_subcommand("update", "Update an overlay network while it is in use");
    update->add_option("NETWORK", command->network, "Network name or ID")->required();
    add_pairs(update, "-o,--opt", command->options,
              "Change the encryption: encrypted, encrypted=false, or encryption=tunnel or esp; "
              "repeatable");
    add_repeatable(update, "--subnet-add", command->subnet_add,
                   "Add a subnet in CIDR format; repeatable");
    update
        ->add_flag("--attachable", *attachable,
                   "Allow standalone containers and `shoal attach`, or forbid them with =false")
        ->check(boolean_value());
    add_pairs(update, "--label-add", command->label_add,
              "Add or update a network label: KEY=VALUE; repeatable");
    add_repeatable(update, "--label-rm", command->label_rm,
                   "Remove a network label by its key; repeatable");
    update
        ->add_flag("-f,--force", command->force,
                   "Leave out the nodes that do not answer; they catch up when they reconnect")
        ->check(boolean_value());
    update->add_flag("-q,--quiet", invocation_.output.quiet, "Hide progress output");
    update->callback([&invocation = invocation_, update, command, attachable] {
      if (update->count("--attachable") > 0) command->attachable = *attachable;
      invocation.command = ServiceCommand(MaintenanceCommand(*command));
    });
  }

  void add_filters(CLI::App* app, const std::string& names, std::vector<std::string>& filters) {
    add_repeatable(app, names, filters,
                   "Filter by KEY=VALUE (keys: dangling, driver, id, label, label!, name, scope, "
                   "type, until); repeatable");
  }

  void add_network_uses(CLI::App* network) {
    auto [prune, prune_command] =
        leaf<NetworkPruneCommand>(network, "prune", "Remove all unused networks");
    add_filters(prune, "--filter", prune_command->filters);
    prune->add_flag("-f,--force", prune_command->force, "Do not prompt for confirmation");
    auto [connect, command] = leaf<NetworkConnectCommand>(
        network, "connect",
        "Connect a container, or an endpoint's network namespace, to a network");
    connect->add_option("NETWORK", command->network, "Network name or ID")->required();
    connect
        ->add_option("ENDPOINT", command->endpoint,
                     "Name or ID of a container or endpoint on this host")
        ->required();
    add_endpoint_flags(connect, command->flags);
    auto [disconnect, disconnect_command] = leaf<DetachCommand>(
        network, "disconnect", "Disconnect a container or endpoint from a network");
    disconnect->add_option("NETWORK", disconnect_command->network, "Network name or ID")
        ->required();
    disconnect->add_option("ENDPOINT", disconnect_command->endpoint, "Endpoint name or ID")
        ->required();
    disconnect->add_flag("-f,--force", disconnect_command->force,
                         "Detach even if no manager is reachable, or from a node that is down");
  }

  void add_endpoint_commands() {
    auto [attach, command] = leaf<AttachCommand>(
        &app_, "attach", "Attach the terminal to a container, or a network namespace to a network");
    attach
        ->add_option("NETWORK|CONTAINER", command->network,
                     "Container name or ID; with --netns or --pid, network name or ID")
        ->required();
    auto no_stdin = std::make_shared<bool>(false);
    attach->add_flag("--no-stdin", *no_stdin, "Do not attach standard input (containers only)");
    attach->callback([&invocation = invocation_, attach = attach, command = command, no_stdin] {
      const bool is_endpoint =
          attach->count("--netns") + attach->count("--pid") + attach->count("--name") > 0;
      if (is_endpoint) {
        invocation.command = *command;
      } else {
        invocation.command = ContainerCommand(ContainerAttachCommand{command->network, *no_stdin});
      }
    });
    attach->add_option(
        "--netns", command->netns,
        "Network namespace to attach: a path, or endpoint:NAME for the namespace of an endpoint");
    attach->add_option("--pid", command->pid, "Attach the network namespace of this process")
        ->check(CLI::Range(int64_t{1}, int64_t{1} << 22));
    attach->add_option(
        "--name", command->name,
        "Name of the new endpoint, also its DNS name (required with --netns or --pid)");
    add_endpoint_flags(attach, command->flags);
    add_name_flags(attach, command->names);
    add_repeatable(
        attach, "-p,--publish", command->ports,
        "Publish a port on the host: [IP:][HOST[-HOST]:]PORT[-PORT][/tcp|udp|sctp]; repeatable");
    attach->add_flag("-P,--publish-all", command->publish_all,
                     "Publish all ports given with --expose on free host ports");
    add_repeatable(attach, "--expose", command->exposed,
                   "Expose a port for --publish-all: PORT[-PORT][/tcp|udp|sctp]; repeatable");
    attach->add_flag("--json", invocation_.output.json, "Print JSON");
    attach->add_flag("-q,--quiet", invocation_.output.quiet, "Only display the endpoint ID");

    auto [detach, detach_command] = leaf<DetachCommand>(
        &app_, "detach", "Detach an endpoint from a network and release its addresses");
    detach->add_option("NETWORK", detach_command->network, "Network name or ID")->required();
    detach->add_option("ENDPOINT", detach_command->endpoint, "Endpoint name or ID")->required();
    detach->add_flag("-f,--force", detach_command->force,
                     "Detach even if no manager is reachable, or from a node that is down");

    CLI::App* endpoint = app_.add_subcommand("endpoint", "List and inspect network endpoints");
    endpoint->require_subcommand(1);
    auto [list, list_command] =
        leaf<EndpointListCommand>(endpoint, "ls", "List endpoints (on a worker, only this node's)");
    list->add_option("NETWORK", list_command->network, "List only the endpoints on this network");
    add_list_output(list);
    auto [inspect, inspect_command] = leaf<EndpointInspectCommand>(
        endpoint, "inspect", "Display detailed information on one or more endpoints");
    inspect->add_option("ENDPOINT", inspect_command->endpoints, "Endpoint name or ID")->required();
    inspect->add_option("--network", inspect_command->network,
                        "Network in which to look up the endpoint");
    add_inspect_output(inspect);
  }
};

}  // namespace

void add_network_commands(CLI::App& root, Invocation& invocation) {
  NetworkCommands(root, invocation).add_network_commands();
}

void add_endpoint_commands(CLI::App& root, Invocation& invocation) {
  NetworkCommands(root, invocation).add_endpoint_commands();
}

}  // namespace shoal::cli

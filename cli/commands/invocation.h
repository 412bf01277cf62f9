// What was typed, as plain structs: one per command. Parsed here, executed by cli/client.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "cli/commands/ca_commands.h"
#include "cli/commands/container_commands.h"
#include "cli/commands/container_control_commands.h"
#include "cli/commands/deploy_parse.h"
#include "cli/commands/diagnose_commands.h"
#include "cli/commands/docker_parse.h"
#include "cli/commands/endpoint_kinds.h"
#include "cli/commands/file_commands.h"
#include "cli/commands/migrate_parse.h"
#include "cli/commands/registry_commands.h"
#include "cli/commands/service_commands.h"
#include "cli/commands/storage_commands.h"
#include "cli/commands/system_commands.h"

namespace shoal::cli {

// How a command prints.
struct Output {
  std::string format;  // --format; "" is the default form
  bool json = false;   // --json: one JSON document
  bool quiet = false;  // -q: ids (or the token) only
  bool no_trunc = false;
};

struct AddressFlags {
  std::string advertise_addr;
  std::string listen_addr;
  std::string data_path_addr;
  uint32_t gossip_port = 0;
  std::string availability = "active";
};

struct InitCommand {
  AddressFlags addresses;
  bool force_new_cluster = false;
  uint32_t data_path_port = 0;
  std::vector<std::string> default_addr_pools;
  uint32_t default_addr_pool_mask_length = 0;
  bool autolock = false;
  std::optional<bool> encrypt_by_default;
  uint64_t cert_expiry_seconds = 0;  // 0: the default
  uint32_t heartbeat_ms = 0;         // 0: the default
};
// Absent: stays as it is.
struct UpdateCommand {
  std::optional<bool> autolock;
  std::optional<uint64_t> cert_grace_seconds;
  std::optional<uint64_t> eviction_hold_seconds;
  uint32_t heartbeat_ms = 0;
  std::optional<bool> encrypt_by_default{};
};
struct UnlockCommand {};
struct UnlockKeyCommand {
  bool rotate = false;
};
struct JoinCommand {
  AddressFlags addresses;
  std::string token;
  std::vector<std::string> remotes;
};
struct LeaveCommand {
  bool force = false;
};
struct JoinTokenCommand {
  std::string role;
  bool rotate = false;
};
struct StatusCommand {};
struct NodeListCommand {
  std::vector<std::string> filters;
};
struct NodeInspectCommand {
  std::vector<std::string> nodes;
  bool pretty = false;
};
struct NodeRoleCommand {
  bool promote = false;
  std::vector<std::string> nodes;
};
struct NodeUpdateCommand {
  std::string node;
  std::string availability;
  std::string role;
  std::map<std::string, std::string> label_add;
  std::vector<std::string> label_rm;
};
struct NodeRemoveCommand {
  std::vector<std::string> nodes;
  bool force = false;
};
struct NetworkCreateCommand {
  std::string name;
  std::string driver;
  std::string scope;  // "local", "swarm"; "": the driver's
  bool attachable = false;
  bool not_attachable = false;  // --attachable=false was given
  bool internal = false;
  bool ipv4 = true;
  bool ipv6 = false;
  bool ingress = false;
  std::string ipam_driver;
  std::map<std::string, std::string> ipam_options;
  bool config_only = false;
  std::string config_from;
  std::vector<std::string> subnets;
  std::vector<std::string> gateways;
  std::vector<std::string> ip_ranges;
  std::map<std::string, std::string> aux_addresses;
  std::map<std::string, std::string> options;
  std::map<std::string, std::string> labels;
};
struct NetworkListCommand {
  std::vector<std::string> filters;
};
struct NetworkPruneCommand {
  std::vector<std::string> filters;
  bool force = false;
};
struct NetworkConnectCommand {
  std::string network;
  std::string endpoint;
  EndpointFlags flags;
};
struct NetworkExposeCommand {
  std::optional<std::string> network;  // none: list the exposed networks
  std::string name;
  bool undo = false;
};
struct NetworkInspectCommand {
  std::vector<std::string> networks;
};
struct NetworkRemoveCommand {
  std::vector<std::string> networks;
  bool force = false;
};
struct AttachCommand {
  std::string network;
  std::string netns;
  int64_t pid = 0;
  std::string name;
  EndpointFlags flags;
  NameFlags names;
  std::vector<std::string> ports;    // to publish
  std::vector<std::string> exposed;  // by --publish-all, wherever the host likes
  bool publish_all = false;
};
struct DetachCommand {
  std::string network;
  std::string endpoint;
  bool force = false;
};
struct RaftStatusCommand {};
struct RaftYieldCommand {};
struct RaftForgetCommand {};
struct BackupCommand {
  std::string file;
};
struct RestoreCommand {
  AddressFlags addresses;
  std::string file;
  std::string unlock_key_file;  // of a locked backup; empty: it is asked for
};
struct EndpointListCommand {
  std::string network;
};
struct EndpointInspectCommand {
  std::vector<std::string> endpoints;
  std::string network;
};

struct PortForwardCommand {
  std::string target;
  HostPort local;  // Port 0 stands for a free one.
  uint16_t port = 0;
  std::string node{};  // If it is set, `target` is a container of this node.
};

struct VpnCommand {
  std::string network;
  std::string name;  // of the endpoint; it may be empty
};

using Command = std::variant<
    InitCommand, UpdateCommand, UnlockCommand, UnlockKeyCommand, JoinCommand, LeaveCommand,
    JoinTokenCommand, StatusCommand, NodeListCommand, NodeInspectCommand, NodeRoleCommand,
    NodeUpdateCommand, NodeRemoveCommand, NetworkCreateCommand, NetworkListCommand,
    NetworkPruneCommand, NetworkConnectCommand, NetworkExposeCommand, NetworkInspectCommand,
    NetworkRemoveCommand, AttachCommand, DetachCommand, EndpointListCommand, EndpointInspectCommand,
    RaftStatusCommand, RaftYieldCommand, RaftForgetCommand, BackupCommand, RestoreCommand,
    DockerCommand, ContainerCommand, VolumeCommand, ServiceCommand, ContainerControlCommand,
    FileCommand, RegistryCommand, StorageCommand, SystemCommand, CaCommand, DiagnoseCommand,
    MigrateCommand, DeployCommand, PortForwardCommand, VpnCommand, ProjectCommand>;

struct Invocation {
  std::string socket;
  uint32_t timeout_seconds = 0;
  Output output;
  Command command;
  std::vector<std::string> warnings;  // about the flags; printed before the command runs
  // The name of a container command, and the containers that it was given.
  std::string verb;
  std::vector<std::string> containers;
  std::string host{};  // the value of -H; `socket` is then a path on that host
  std::string node{};  // the value of --node, unless the command has a field for it
};

// Nothing to execute: print `text` (help, version, completion: exit 0; a usage error: stderr, exit
// 2).
struct Message {
  std::string text;
  int exit_code = 0;
  bool is_help = false;  // Its lines may be wrapped.
};

// `arguments` without the program's name. Pure: the environment is not read.
std::variant<Invocation, Message> parse(const std::vector<std::string>& arguments);

}  // namespace shoal::cli

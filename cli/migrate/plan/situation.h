// What a command has read from the two clusters and their hosts, and which part of it is to move.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/migrate/plan/service.h"

namespace shoal::cli::migrate {

struct FileKind;

// Both clusters are read through the Docker API, so they have the same form.
struct Cluster {
  Value swarm;  // the answer to GET /swarm
  Value::Array nodes;
  Value::Array networks;  // with the answering host's local ones
  Value::Array secrets;
  Value::Array configs;
  std::vector<Service> services;
  // The nodes that a killed command has left paused (placement.h). `nodes` shows them as active.
  std::vector<std::string> paused_nodes;

  std::string id() const { return text_at(swarm, "ID"); }
  const Service* service(std::string_view name) const;
  const Value* node(std::string_view id) const { return find_item(nodes, "ID", id); }
  // Returns a network that spans the cluster.
  const Value* network_named(std::string_view name) const;
  const Value* ingress() const;
  // Returns the secret or config that has the name of the other cluster's `file`.
  const Value* namesake(const FileKind& kind, const Value& file) const;
};

// Secrets and configs differ only in their names.
struct FileKind {
  const char* noun;
  const char* route;
  Value::Array Cluster::* list;
  const char* uses;  // in a service's spec
  const char* id_key;
  const char* name_key;
};
inline constexpr FileKind kSecretKind{"secret",          "/secrets",
                                      &Cluster::secrets, "TaskTemplate.ContainerSpec.Secrets",
                                      "SecretID",        "SecretName"};
inline constexpr FileKind kConfigKind{"config",          "/configs",
                                      &Cluster::configs, "TaskTemplate.ContainerSpec.Configs",
                                      "ConfigID",        "ConfigName"};

// A node of the Swarm whose daemons have answered. node/survey.h describes `docker` and `shoal`.
struct Host {
  std::string name;
  std::string swarm_node;
  std::string shoal_node;  // empty without a Shoal cluster
  Value docker;
  Value shoal;
  Value volume_states;                // by name; see node/volume_records.h
  std::string shoal_socket;           // of the Docker API
  std::vector<std::string> problems;  // that would keep Shoal's tasks from working there
  Value facts;                        // see node/examine.h

  // Returns whether either daemon has the volume.
  bool has_volume(std::string_view volume) const;
  // Returns the volume's facts, or null.
  const Value& volume(std::string_view volume) const;
};

// The operator's decisions, from the command's flags.
struct Choices {
  std::set<std::string> given_up;    // hostnames or IDs
  std::set<std::string> use_docker;  // VOLUME@HOST, secret:NAME or config:NAME
  std::set<std::string> use_shoal;
  std::set<std::string> discard_anonymous;  // services
};

// The node of Shoal that got the data of each outdated path, by the path and the node that has it.
using MovedPaths = std::map<std::pair<std::string, std::string>, std::string>;

struct Situation {
  Cluster swarm;
  std::optional<Cluster> shoal;
  std::vector<Host> hosts;
  std::vector<std::string> unseen;  // whole sentences
  // Shoal's other nodes, which are silent or not in the Swarm. `shoal` is null for a silent one.
  std::vector<Host> outsiders;
  Choices choices;
  MovedPaths moved_paths{};  // only for a rollback

  // `node` is an ID in either cluster.
  bool is_given_up(const std::string& node) const;
  const Host* host_in_swarm(std::string_view node) const;
  const Host* host_in_shoal(std::string_view node) const;
  // Returns the named volumes that a service can have on a node of the Swarm.
  std::set<std::string> volumes_on(const Service& service, std::string_view node) const;
  std::set<std::string> volumes_anywhere(const Service& service) const;
  // Returns whether `shoal migrate run` has nothing left to do for the service.
  bool has_moved(const Service& service) const;
  std::vector<const Service*> not_yet_moved(std::vector<const Service*> services) const;
};

std::string hostname_of(const Cluster& cluster, std::string_view node);
bool takes_tasks(const Value& node);
// `host` and `bridge` are in every cluster already.
bool is_predefined(const Value& network);
// Returns whether the volume's files are in the daemon's own directory.
bool is_plain_volume(const Value& volume);

// Services that must move together, because they share a stack, a network or a volume.
using Group = std::vector<const Service*>;
std::set<std::string> units_of(const Group& group);
std::vector<std::string> names_of(const Group& group);

// The part of a Swarm that a command names. It points into the Situation.
struct Scope {
  bool whole = false;
  std::set<std::string> units;
  Group services;
  std::vector<Group> groups;
  std::vector<const Value*> networks;  // without ingress and the predefined ones

  bool contains(const Service& service) const { return whole || units.contains(service.unit()); }
  std::vector<const Value*> files(const Cluster& swarm, const FileKind& kind) const;
};

// Returns kNotFound for a name that is neither a stack nor a service outside any stack.
Result<Scope> select_scope(const Situation& situation, const std::vector<std::string>& names);

}  // namespace shoal::cli::migrate

// Translates a Compose project into a stack, in the JSON of the Docker API. Pure.
//
// The project was written for one host. The stack must behave as the project did there, and its
// data must stay where it is. docs/reference/compose.md has the rules.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/deploy/plan/facts.h"

namespace shoal::cli::deploy {

struct Dependency {
  std::string key;
  bool required = true;
  bool only_started = false;  // The dependency may not be able to answer yet.
  bool restarts = false;      // A change of the dependency's tasks restarts the dependent.
};

struct Service {
  std::string key;  // in the project
  std::string name;
  Value spec;  // It names networks, secrets and configs, and has none of their IDs.
  std::vector<Dependency> dependencies;
  std::vector<std::string> decisions;  // for the user
  // Each names a setting, and says how it works differently than on one host.
  std::set<std::string> caveats{};

  bool is_job() const;
  bool runs_at_deployment() const;  // It is a job without a schedule.
};

struct Network {
  Value request;       // to create it; null if it exists
  std::string bridge;  // the ID of the bridge with this name that `compose up` has left
  Value definition{};  // the request, also if it exists; null if it is external
};

struct File {
  Value spec;  // without the data; null if the file is external
  std::string data;
  uint64_t version = 0;  // In a rollback, this stored version stands in for the data.
};

// A volume that only Docker Engine has. It must be copied before a service uses it.
struct DockerVolume {
  std::string name;    // in Shoal
  std::string source;  // its name in Docker
  std::string node;    // the node's ID

  friend bool operator==(const DockerVolume&, const DockerVolume&) = default;
};

struct Stack {
  std::string name;
  std::vector<Service> services;  // each after its dependencies
  std::map<std::string, Network> networks;
  std::map<FileName, File> files;
  std::vector<DockerVolume> docker_volumes;

  std::set<std::string> ignored;  // keys that have no meaning on a cluster
  std::set<std::string> warnings;
  std::set<std::string> refusals;      // Nothing may be deployed unless this is empty.
  bool crosses_clear_ingress = false;  // make_plan() sets it.
};

// These three functions say which facts the translation needs.
std::set<std::string> files_to_read(const Project& project);
std::set<std::string> variables_to_read(const Project& project);
bool needs_survey(const Project& project, const Facts& facts);

// A service keeps the translation of the release that has deployed it until its next change.
Stack translate(const Project& project, const Facts& facts);

// Returns the deployed spec with the names of its networks, as the translation has them.
Value spec_with_names(const Deployed& deployed, const Facts& facts);

// Returns the spec with the result of `network` for the target of each network, and the result of
// `file` as the ID of each secret and config.
Value with_ids(Value spec, const std::function<std::string(const std::string&)>& network,
               const std::function<std::string(const FileName&)>& file);

}  // namespace shoal::cli::deploy

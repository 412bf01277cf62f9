// Facts: what the translation and the plan know about the cluster and about this host. Plain data.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/deploy/plan/project.h"
#include "model/files.h"
#include "model/objects.h"
#include "model/project_data.h"
#include "proto/control.pb.h"

namespace shoal::cli::deploy {

using manager::kImageLabel;
inline constexpr char kContainerPath[] = "TaskTemplate.ContainerSpec";
inline constexpr char kImagePath[] = "TaskTemplate.ContainerSpec.Image";
inline constexpr char kMountsPath[] = "TaskTemplate.ContainerSpec.Mounts";
inline constexpr char kConstraintsPath[] = "TaskTemplate.Placement.Constraints";
inline constexpr char kPlatformsPath[] = "TaskTemplate.Placement.Platforms";
inline constexpr char kNetworksPath[] = "TaskTemplate.Networks";
inline constexpr char kPortsPath[] = "EndpointSpec.Ports";
inline constexpr Duration kDefaultHealthInterval = std::chrono::seconds(30);  // Docker's

// Returns the key of the label that has the address of a published port.
inline std::string bind_label(uint32_t port) {
  return "shoal.publish." + std::to_string(port) + ".ip";
}

// Secrets and configs differ only in these words.
struct FileKind {
  manager::FileKind kind;
  const char* noun;
  const char* section;  // of the project, and the route of the Docker API
  const char* uses;     // the list in a service's spec
  const char* id_key;
  const char* name_key;
};
inline constexpr FileKind kSecret{manager::FileKind::kSecret,           "secret",   "secrets",
                                  "TaskTemplate.ContainerSpec.Secrets", "SecretID", "SecretName"};
inline constexpr FileKind kConfig{manager::FileKind::kConfig,           "config",   "configs",
                                  "TaskTemplate.ContainerSpec.Configs", "ConfigID", "ConfigName"};
using FileName = std::pair<const FileKind*, std::string>;

struct Observation {
  control::ServiceState state;
  std::vector<control::ListedTask> tasks;
  WallTime at{};
};

struct Deployed {
  Value document;    // of the Docker API
  Observation seen;  // only for the project's own services

  const Value& spec() const { return at(document, "Spec"); }
  std::string stack() const;
};

struct Image {
  std::string pin;      // NAME:TAG@DIGEST or an image ID; empty until the image is here
  std::string pending;  // "built" or "pulled" if that has yet to happen, which may change the pin
  std::string problem;
  bool inspected = false;  // Otherwise the next two members are unknown.
  std::vector<std::string> volumes;
  bool has_health_check = false;
  std::vector<std::string> platforms;  // "linux/amd64"
  Value health_check{};                // in the image's configuration
};

// The image that a server with data has last run, if this node has another one of the same name.
struct ImageChange {
  // These two are in seconds since 1970. The first is empty if no node has told it.
  std::optional<int64_t> last_built;
  int64_t local_built = 0;
  bool tagged_since = false;  // This node's image got its name after the server's last deployment.

  bool is_downgrade() const { return last_built && local_built < *last_built; }
  bool may_be_stale() const { return !tagged_since && (!last_built || is_downgrade()); }
};

// A regular file of this host.
struct HostFile {
  std::string data;
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t mode = 0;
};

// How a stored secret or config compares with the project's data.
struct FileComparison {
  bool same_data = false;
  std::set<std::string> outdated_services;  // They use an earlier version.
};

struct Facts {
  std::string self;       // the ID of this node
  std::string directory;  // of the project
  bool remote = false;    // The command and the project are not on that node.
  std::vector<manager::Node> nodes;
  // What running tasks reserve, by node ID. It is read only if the project reserves something.
  std::map<std::string, manager::Resources> reserved;
  std::map<std::string, Deployed> services;  // of the whole cluster, by name
  Value::Array networks;                     // including the local ones of this host
  std::map<FileName, Value> files;           // the documents of all secrets and configs
  Value::Array containers;                   // that `compose up` has created on this host
  bool encrypts_by_default = true;           // the cluster's setting, for a new ingress network

  // The managers' record of the node that has a volume's data, by the volume's name.
  std::map<std::string, std::string> recorded_nodes;
  // The copies that the nodes have last reported, by the name of a volume or a path, and node ID.
  std::map<std::string, std::set<std::string>> live_copies;
  std::map<std::string, std::set<std::string>> outdated_copies;
  // The output of the step "survey" (cli/migrate/node/survey.h) by node ID, or null if the node has
  // not answered. The map is empty if needs_survey() is false.
  std::map<std::string, Value> surveys;
  // The same for the step "survey-project" (cli/migrate/node/project_survey.h).
  std::map<std::string, Value> project_surveys;
  // The managers' records of the project's slots. Each slot's newest home comes before its others.
  std::vector<services::SlotHome> homes;

  std::map<std::string, Image> images;                 // by the service's key in the project
  std::map<std::string, ImageChange> image_changes;    // by the same key
  std::map<std::string, Result<HostFile>> host_files;  // by path; see files_to_read()
  std::map<std::string, Value> bound_files;            // describe_storage() of each, by path
  std::map<std::string, std::string> variables;        // see variables_to_read()
  std::map<FileName, FileComparison> comparisons;      // Only the plan reads these.

  const manager::Node* node(std::string_view id) const;
  std::string hostname(std::string_view id) const;
  const Deployed* service(const std::string& name) const;
  // Returns the slot in which the service runs if it has one replica.
  uint32_t first_slot(const std::string& service) const;
  bool is_of_first_slot(const services::SlotHome& each) const {
    return each.sole() || (each.slot() == 1 && first_slot(each.service()) == 1);
  }
  // These two return the slot's newest home, or null.
  const services::SlotHome* home(const std::string& service, uint32_t slot) const;
  const services::SlotHome* home(const std::string& service) const {
    return home(service, first_slot(service));
  }
};

// Adds the CPUs and the memory that `tasks` tasks of a service reserve.
void add_reservations(const Value& spec, uint64_t tasks, manager::Resources& sum);

// Returns the stack that an object with these labels belongs to, or "".
std::string stack_of(const Value& labels);

}  // namespace shoal::cli::deploy

// Draft: one service during the translation, and the steps that fill it in. Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/deploy/plan/stack.h"
#include "model/slot_volumes.h"

namespace shoal::cli::deploy {

using manager::is_below;
using manager::is_on_every_host;
using manager::name_for_path;

// A volume whose data is on one node. The search for data describes a bind in the same way.
struct LocalVolume {
  std::string name;    // for a volume of each replica, that of the first one
  std::string source;  // as the mount spells it
  std::string shown;   // such as "volume shop_data"
  bool per_replica = false;
  bool external = false;
  std::string adopted_on{};  // the node on which a container of `compose up` has it
};

struct Draft {
  const Project& project;
  const Facts& facts;
  Stack& stack;
  const Value& source;       // the service in the project
  const Deployed* deployed;  // the service on the cluster, or null
  const Image& image;
  Service service;
  // The service runs as 0.4.0 has translated it, and has not changed since. A rule that is newer
  // must leave its spec alone, or an upgrade of Shoal would replace its tasks.
  bool keeps_released_rules = false;
  // The same for 0.6.0 and all earlier releases, which gave every service a server's defaults.
  bool keeps_former_defaults = false;

  // The steps leave these members for the choice of a node and of the update order.
  std::vector<LocalVolume> volumes{};
  std::vector<std::string> binds{};      // paths that exist only on one host
  std::set<std::string> data_binds{};    // those of `binds` to which it writes data
  std::vector<std::string> host_ties{};  // other reasons to stay on one host, such as "device X"
  bool has_writable_mount = false;
  bool needs_manager = false;
  bool is_server = false;
  std::string node{};  // The placement sets it, unless the scheduler chooses.

  uint64_t replicas() const;
  bool is_global() const;
  bool has_slots() const { return !is_global() && !service.is_job(); }
  // Returns whether the file places the tasks itself, under `deploy`.
  bool has_own_placement() const;
  bool has_health_check() const;
  // Returns the conditions with which other services depend on this one.
  std::set<std::string> conditions_of_dependents() const;

  void refuse(const std::string& key, const std::string& why);
  void warn(const std::string& text);
  void set_in_container(const std::string& path, Value value);
  void append(const std::string& path, Value item);
};

// The steps, in their order.
void translate_settings(Draft& draft);
void translate_mounts(Draft& draft);
void translate_files(Draft& draft);
void translate_networks(Draft& draft);
void translate_ports(Draft& draft);
void unset_variables(Draft& draft);
void tie_to_host(Draft& draft);
void choose_policies(Draft& draft);
void place_services(std::vector<Draft>& drafts);
void keep_identity(Draft& draft);
void note_caveats(Draft& draft);

// Adds the defaults of the settings that an update would keep as they are if the spec omitted them.
void state_extensions(Value& spec);

// Returns items of `volumes` for the secrets and configs whose files the managers cannot store.
Value::Array files_to_bind(const Draft& draft);

// Mounts a read-only file of this host as a secret. Returns false if it must stay a bind.
bool mount_as_secret(Draft& draft, const std::string& path, const std::string& target);

}  // namespace shoal::cli::deploy

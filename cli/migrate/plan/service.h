// A service of either cluster, and how far its migration has come.
//
// The only record of that is a label of the service in Swarm. The update that stops the service
// also writes the label, with everything that the update removes. A migration can therefore be
// killed at any point, and continued or undone from any manager.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/migrate/plan/documents.h"

namespace shoal::cli::migrate {

inline constexpr char kStackLabel[] = "com.docker.stack.namespace";
inline constexpr char kMigrationLabel[] = "shoal.migration";
// A copy in Shoal has this label, with the ID of its original.
inline constexpr char kOriginLabel[] = "migrated-from-swarm";
// No node meets this constraint, so `docker service scale` alone cannot start a second database.
inline constexpr char kStoppedConstraint[] = "node.labels.shoal.migration==stopped";

inline constexpr char kReplicasPath[] = "Mode.Replicated.Replicas";
inline constexpr char kPlacementPath[] = "TaskTemplate.Placement";
inline constexpr char kConstraintsPath[] = "TaskTemplate.Placement.Constraints";
inline constexpr char kImagePath[] = "TaskTemplate.ContainerSpec.Image";
inline constexpr char kMountsPath[] = "TaskTemplate.ContainerSpec.Mounts";
inline constexpr char kNetworksPath[] = "TaskTemplate.Networks";

// A mount's template is expanded for at most this many slots.
inline constexpr uint64_t kMaxSlots = 10'000;

enum class Phase {
  kUntouched,
  kStopped,    // It is stopped in Swarm, and may have started in Shoal.
  kMoved,      // It has run in Shoal.
  kReturning,  // A rollback has begun. The service may still run in Shoal, or again in Swarm.
};

struct Service {
  std::string id;
  std::string name;
  std::string stack;
  Value spec;  // as before the migration, with the published ports that Swarm chose
  Phase phase = Phase::kUntouched;
  std::string target;  // the ID of the Shoal cluster, unless the service is untouched
  // The node of each task that should run, by slot, and how many of those do. While the service is
  // stopped, these are from the last time that it ran.
  std::vector<std::string> nodes;
  uint64_t running = 0;
  uint64_t slots = 0;  // the highest slot that has a volume of its own, even without a replica

  bool has_slot_gaps = false;
  // A job, or a service whose tasks have completed for good. Any update would run it again, so the
  // migration leaves it untouched in Swarm.
  bool finished = false;
  bool busy = false;       // An update or a job is in progress.
  bool paused = false;     // An update is paused, so some tasks have an older spec.
  bool restarted = false;  // A user has started it although the migration had stopped it.

  // The stack, or the service's own name outside a stack.
  const std::string& unit() const { return stack.empty() ? name : stack; }
};

// `tasks` are the service's own. Returns kDataLoss if the label is damaged.
Result<Service> read_service(const Value& document, const Value::Array& tasks);

// Returns the service's spec with the label that records its phase.
Value recorded_spec(const Service& service);
// The same, but the spec runs no task and publishes no port.
Value stopped_spec(const Service& service);

bool is_replicated(const Value& spec);
bool has_constraint(const Value& spec, std::string_view constraint);
void add_constraint(Value& spec, std::string constraint);
// Returns the sources of the binds that are not read-only.
std::set<std::string> writable_binds(const Value& spec);
// Returns the networks' IDs.
std::vector<std::string> networks_of(const Service& service);

// Returns the sources of the service's mounts of one type on a node, with their templates expanded.
// Returns kInvalidArgument if they depend on an ID, because IDs differ in Shoal.
Result<std::set<std::string>> mount_sources(const Service& service, const Value& node,
                                            std::string_view type, uint64_t only_slot = 0);

}  // namespace shoal::cli::migrate

// The parts of a task's container spec that the managers' pure code needs. That code cannot parse
// the spec, which is a protobuf message, so its shell passes in summarize_container().
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "model/services.h"

namespace shoal::manager {

struct ContainerSummary {
  std::set<std::string> local_volumes;  // named volumes whose data is on the task's node
  std::set<std::string> data_paths;     // of writable binds; see is_service_data()
  bool writes_data = false;             // to one of `data_paths`, or to a volume of any kind
  Labels labels;
  std::vector<std::string> ignored;  // see model/settings/ignored_settings.h
  std::string network_mode;          // "host" or "none"; empty: the task has networks.
  // A device of the host counts as a writable bind mount in the next two members.
  bool has_bind_mounts = false;
  // A tmpfs and an anonymous volume do not count, because no other task can share them.
  bool has_writable_mount = false;
  bool has_anonymous_volume = false;  // The managers do not know those of the image.
  bool has_device = false;
  std::set<std::string> read_only_paths;  // of binds; see is_service_data()
  Duration stop_grace_period = std::chrono::seconds(10);
  // Expands the templates in one of `local_volumes`. It may be null if no name has any.
  std::string (*expand_volume)(const std::string& volume, const Service& service, uint32_t slot,
                               const Node& node) = nullptr;
  bool writes_shared_volume = false;  // of a plugin, or on a server such as NFS or CIFS
  // The targets of the mounts that have a source. No anonymous volume can be there.
  std::set<std::string> sourced_targets{};
  std::set<std::string> other_volumes{};  // the named volumes that `local_volumes` leaves out
};

using SummarizeContainer = std::function<ContainerSummary(const TaskSpec&)>;

// Lasting storage is a stable slot, a device, any writable bind or named volume, or a sole
// replica's anonymous volume. A second task in such a slot could damage or lose data.
bool has_lasting_storage(const ServiceSpec& spec, const ContainerSummary& container);
// Returns true if the wanted revision has lasting storage, or one that tasks may still run.
bool has_lasting_storage(const Service& service, const SummarizeContainer& summarize);

}  // namespace shoal::manager

// The `shoal.*` labels of a service, container, secret or config, as typed values. A table in
// service_labels.cc has one row for each label of a service. No other code reads these labels.
//
// A request with an invalid label is refused. A stored service always loads, because earlier
// versions accepted any label: an invalid one has no effect, and raises a health warning.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/cron.h"
#include "model/services.h"

namespace shoal::manager {

inline constexpr char kStableLabel[] = "shoal.stable";
inline constexpr char kReleaseLabel[] = "shoal.release";
inline constexpr char kDataNodesLabel[] = "shoal.data-nodes";
inline constexpr char kHostnamesLabel[] = "shoal.hostnames";
inline constexpr char kReservedNamesLabel[] = "shoal.reserved-names";
inline constexpr char kFloatingLabel[] = "shoal.floating";
inline constexpr char kScheduleLabel[] = "shoal.schedule";
inline constexpr char kRuntimeLabel[] = "shoal.runtime";
// `service ps` prints this many characters of a task's ID.
inline constexpr size_t kShortTaskId = 12;
// The nodes get these names among a service's aliases, of which a message has at most 256.
inline constexpr size_t kMaxReservedNames = 200;

struct ServiceLabels {
  // Each slot waits for its node instead of moving, and keeps its addresses.
  bool stable = false;
  // Prefixes of task IDs. The slot of such a task gives up that task's node and the data on it.
  // A task ID never recurs, so a label that stays releases nothing later.
  std::vector<std::string> released;
  // The node that has each slot's data. Only the request that sets or changes the label reads it.
  std::map<uint32_t, NodeId> data_nodes;
  // The hostname of each slot's later tasks, unless the spec has one.
  std::map<uint32_t, std::string> hostnames;
  // For the members of the service's stack, these names never resolve to anything outside it.
  std::vector<std::string> reserved_names;
  // The policy has only the lists that can be parsed.
  PolicyText policy;
  // One live node holds each of these addresses. They are sorted, and do not repeat.
  std::vector<Ip> floating;
  // Ingress ports and VIPs use the tasks on the client's node, as long as it has any.
  bool prefers_local = false;
  bool client_affinity = false;
  // The address that a published port listens on, by the port's number.
  std::map<uint16_t, Ip> bind_addresses;
  // The tasks' OCI runtime. The leader copies it to TaskSpec::runtime when it stores the spec.
  std::string runtime;

  bool releases(const TaskId& task) const;
};

ServiceLabels parse_service_labels(const ServiceSpec& spec);
// Reads only `stable` and `released`, for callers that run for each task. A policy can be long.
ServiceLabels parse_slot_labels(const ServiceSpec& spec);

// Returns the hostname that shoal.hostnames gives the slot, or "".
std::string labelled_hostname(const ServiceSpec& spec, uint32_t slot);

// Returns nothing unless the service is a job with a valid shoal.schedule.
std::optional<Cron> parse_schedule(const ServiceSpec& spec);

// Returns `ports` with the bind addresses and the locality that the labels give them. The stored
// spec and ports stay as they were sent, so that removing a label undoes its effect.
std::vector<ServicePort> with_port_labels(std::vector<ServicePort> ports,
                                          const ServiceLabels& labels);

struct LabelProblem {
  std::string cause;
  std::string remedy;
  bool refused = true;  // false: a request with this problem is accepted

  friend bool operator==(const LabelProblem&, const LabelProblem&) = default;
};

// `container_labels` are those of the tasks' containers, where these labels have no effect.
std::vector<LabelProblem> find_label_problems(const ServiceSpec& spec,
                                              const Labels& container_labels);

// These two take the labels of a standalone container, without those of its image.
PolicyText parse_container_policy(const Labels& labels);
std::vector<LabelProblem> find_container_label_problems(const Labels& labels);

// Whether a secret or config has shoal.update=rolling, so that the Docker API can change its data.
bool has_rolling_updates(const Labels& file_labels);
std::vector<LabelProblem> find_file_label_problems(const Labels& file_labels);

}  // namespace shoal::manager

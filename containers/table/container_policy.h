// The network policy of a standalone container. It comes from the container's own labels when the
// container is created, and stays in its record. The labels of its image have no effect.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/network/network_calls.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class ContainerTable;

// `spec` must not have its image's labels yet. A task gets no policy here, because it has its
// service's.
void store_policy(const containers::ContainerSpec& spec, containers::Container& record);

// Refuses the spec of a new container if its policy is invalid or cannot be enforced. Returns the
// warnings about its other `shoal.*` labels. It blocks. Compose creates a container while its
// predecessor exists, so a mistake that 0.3.0 accepted for a container in `table` only gives a
// warning.
Result<std::vector<std::string>> check_container_labels(const containers::ContainerSpec& spec,
                                                        const NetworkCalls& networks,
                                                        const ContainerTable& table);
Status check_network_enforces(const common::PolicyText& policy, const FoundNetwork& network);

// Refuses a near miss among the driver options of a new endpoint, unless a predecessor of the
// container `owner` has it too. The spec `owner` is empty for a workload that is no container.
Status check_endpoint_options(const common::EndpointSpec& endpoint,
                              const containers::ContainerSpec& owner, const ContainerTable& table);

// Returns the key of a policy label that the container shows and does not have, or "". Such a label
// comes from the image, or an older release stored it.
std::string ignored_policy_label(const containers::Container& record);

// Returns a phrase for a container's first near miss or misread rule, or "".
std::string stored_mistake(const containers::ContainerSpec& spec);

}  // namespace shoal::worker

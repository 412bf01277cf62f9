// While a ProbeWindow exists, some nodes keep one sender's probes out of their flow records.
// Otherwise, `shoal flows --suggest` would allow every connection that `shoal why` has tested.
#pragma once

#include <set>
#include <string>

#include "diagnose/why/directory.h"
#include "proto/agent_flows.pb.h"

namespace shoal::diagnose::why {

// Reports whether a service, or a container that this node knows, has a policy.
bool knows_policy(const Directory& directory);

class ProbeWindow {
 public:
  // Both the constructor and the destructor wait for the nodes.
  ProbeWindow(const Directory& directory, std::set<std::string> node_ids,
              agent::IgnoreProbesRequest probes);
  ~ProbeWindow();
  ProbeWindow(const ProbeWindow&) = delete;
  ProbeWindow& operator=(const ProbeWindow&) = delete;

 private:
  void send(uint32_t duration_ms);

  const Directory& directory_;
  std::set<std::string> node_ids_;
  agent::IgnoreProbesRequest probes_;
};

// Adds the addresses from which a node's own connections come.
void add_node_addresses(const Directory& directory, const std::string& node_id,
                        agent::IgnoreProbesRequest& probes);

}  // namespace shoal::diagnose::why

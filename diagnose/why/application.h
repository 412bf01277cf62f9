// The causes that lie beside the packets' path: in the programs at its ends, in a hosts file, at a
// floating IP, or in the way in which a node behind NAT reaches the others.
#pragma once

#include "diagnose/verdict/why/report.h"
#include "diagnose/why/party.h"
#include "proto/agent_workloads.pb.h"

namespace shoal::diagnose::why {

// The question to a workload's node. It is sent when this is constructed.
class SymptomQuery {
 public:
  SymptomQuery(const Directory& directory, const std::string& node_id,
               const std::string& container);

  // Each returns the worst finding that concerns `flow`. Call one of them, once.
  std::optional<Finding> as_server(const agent::TraceFlow& flow);
  std::optional<Finding> as_client(const agent::TraceFlow& flow);

 private:
  agent::Symptoms receive();

  const Directory& directory_;
  std::string host_;
  api::Pending<agent::CheckWorkloadsResponse> answer_;
};

// These sharpen the cause of a report, or add a warning to one without a cause.
void explain_hosts_entry(const Directory& directory, const Party& source, const std::string& name,
                         const std::string& address, Report& report);
void explain_hidden_server(const Directory& directory, const Located& source,
                           const Membership& network, const agent::TraceFlow& flow, Report& report);
// `source` runs no task, so only the flow records can show what happened to its connections.
void explain_ended_source(const Directory& directory, const Catalog::Service& source,
                          const Destination& destination, Report& report);
void explain_relay(const Directory& directory, const std::vector<std::string>& hostnames,
                   Report& report);
void explain_by_node_warnings(const Directory& directory, Report& report);
// `port` is a TCP port, or 0.
void probe_floating_ips(const Directory& directory, const std::vector<std::string>& addresses,
                        uint32_t port, Report& report);

}  // namespace shoal::diagnose::why

// ContainerReports serves the calls that only read containers: their records, their processes and
// their resource usage.
//
// Thread rule: any thread. The calls block, but never wait for a container's turn.
#pragma once

#include <stop_token>
#include <utility>
#include <vector>

#include "containers/containerd/containerd.h"
#include "containers/exec/execs.h"
#include "containers/table/container_table.h"
#include "proto/container_control.pb.h"

namespace shoal::worker {

class ContainerReports {
 public:
  ContainerReports(Containerd& client, ContainerTable& table, const Execs& execs,
                   std::stop_token stopping)
      : containerd_(client), table_(table), execs_(execs), stopping_(std::move(stopping)) {}

  Result<containers::ListResponse> list(const containers::ListRequest& request);
  Result<containers::InspectResponse> inspect(const containers::InspectRequest& request);
  Result<containers::TopResponse> top(const containers::TopRequest& request);
  Result<containers::StatsResponse> stats(const containers::StatsRequest& request);

 private:
  // With the table's lock held. Docker lists containers in this order.
  std::vector<ContainerPtr> newest_first(bool all) const;

  Containerd& containerd_;
  ContainerTable& table_;
  const Execs& execs_;
  const std::stop_token stopping_;
};

}  // namespace shoal::worker

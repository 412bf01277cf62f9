// ClusterService serves control.Cluster on the cluster port, where only managers may call.
#pragma once

#include "manager/api/cluster_call.h"
#include "proto/rpc/service.h"

namespace shoal::manager {

class ClusterService final : public shoal::rpc::Service {
 public:
  // `handler` must outlive the gRPC server that this service is registered with.
  explicit ClusterService(ClusterHandler& handler);
};

}  // namespace shoal::manager

// ClusterRouter: who answers control.Cluster on the local socket: this host for its own networks,
// else this node's manager, or, on a worker, what the managers told it.
#pragma once

#include "api/backend/parts.h"
#include "base/runtime/strand.h"
#include "proto/rpc/call.h"

namespace shoal::api {

class ClusterRouter final : public rpc::Handler {
 public:
  ClusterRouter(Strand& strand, const Parts& parts) : strand_(strand), parts_(parts) {}

  // From any thread.
  void handle(std::shared_ptr<rpc::Call> call) override;
  void open(std::shared_ptr<rpc::Stream> stream) override;
  void after(std::function<void()> work) override { strand_.post(std::move(work)); }
  // Reads a service's credentials from this node's manager. A worker has none.
  void stored_credentials(const manager::ServiceId& service, const std::string& image,
                          std::function<void(std::optional<manager::RegistryCredentials>)> done);

 private:
  Strand& strand_;
  const Parts& parts_;
};

}  // namespace shoal::api

// Attachments sends each attach and detach to the driver of its network: the host's own networks or
// the cluster's overlays.
// Every request arrives through the container runtime, which first records those of containers.
//
// Thread rule: attach() and detach() may be called on any thread; `done` runs on any thread.
#pragma once

#include <string>
#include <vector>

#include "api/backend/lifecycle.h"
#include "api/backend/parts.h"
#include "base/runtime/strand.h"
#include "containers/engine/containers.h"
#include "proto/rpc/call.h"
#include "worker/sandbox/attach_request.h"

namespace shoal::api {

// Returns the time by which an attach must end, so that a failure is undone and reported before the
// caller stops waiting.
Instant attach_deadline(const Clock& clock, rpc::Deadline deadline);
// Checks only the number and the length of an endpoint's port mappings.
Result<std::vector<std::string>> read_ports(
    const google::protobuf::RepeatedPtrField<std::string>& ports);

class Attachments {
 public:
  Attachments(Strand& strand, Clock& clock, const Parts& parts)
      : strand_(strand), clock_(clock), parts_(parts) {}

  // Returns the functions through which the container runtime calls this object.
  worker::ContainerNetworks for_containers();

 private:
  void set_share(const std::string& id, const worker::EndpointShare& share,
                 const Done<common::Endpoint>& done);
  // `deadline`: when the caller stops waiting.
  void attach(control::AttachRequest request, std::optional<worker::LeaseClaim> claim,
              rpc::Deadline deadline, Done<worker::Attached> done);
  void add_lease_calls(worker::ContainerNetworks& networks);
  void detach(control::DetachRequest request, Done<control::DetachResponse> done);

  // On the strand: what concerns the cluster can be asked for here.
  Status require_cluster() const;
  // Refuses an endpoint whose policy its network or the cluster cannot enforce.
  Status check_policy(const worker::AttachRequest& request,
                      const std::optional<manager::Network>& swarm_scoped) const;
  Status check_settings(const std::string& network, common::EndpointSpec spec) const;
  bool is_local(const std::string& network) const;
  Result<manager::Network> find_network(const std::string& network) const;
  Result<common::Endpoint> find_endpoint(const std::string& network,
                                         const std::string& endpoint) const;
  // Whether "host-gateway" means something to its endpoints.
  bool host_known(const std::string& network) const;
  // "endpoint:NAME" in place of a path: the namespace of that endpoint of this host, and its name
  // where none was asked for.
  Status resolve_endpoint(worker::AttachRequest& request) const;

  Strand& strand_;
  Clock& clock_;
  const Parts& parts_;
};

}  // namespace shoal::api

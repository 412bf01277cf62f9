// ContainerNetworks is the container engine's only port to the networks of this host. NetworkCalls
// wraps it in blocking calls.
//
// Thread rule: any thread but the strand. The calls block until they are answered or the daemon
// stops.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "containers/network/lease_claim.h"
#include "containers/network/network_order.h"
#include "containers/network/project_member.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::worker {

struct FoundNetwork {
  std::string id;
  bool publishes = false;  // ports can be published by it
  bool has_host = false;   // "host-gateway" means something on it
  bool is_plugin = false;  // its driver is a plugin, which may publish ports itself
  std::string name{};
  std::vector<std::string> gateways{};  // as in containers::NetworkInfo
  std::string driver{};
  std::map<std::string, std::string> options{};
  std::string node_id{};  // For an overlay, this is the host's ID in the overlay's cluster.
  bool ingress = false;
};

// How a container gets onto networks, as the daemon does it for any workload. Answered on any
// thread.
struct ContainerNetworks {
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  std::function<void(control::AttachRequest, std::chrono::system_clock::time_point deadline,
                     Done<control::AttachResponse>)>
      attach;
  std::function<void(control::DetachRequest, Done<control::DetachResponse>)> detach;
  std::function<void(std::string network, Done<FoundNetwork>)> find;
  // Finds this host's endpoint on a network by its name or its full id.
  std::function<void(std::string network, std::string endpoint, Done<common::Endpoint>)>
      find_endpoint;
  // Renames this host's endpoint with that ID.
  std::function<void(std::string id, std::string name, std::function<void(Status)>)> rename{};
  // Must not block. It takes effect before any later DNS query of the container.
  std::function<void(ProjectMember)> report_project{};
  // Takes the fixed addresses of all containers. It must not block, and precedes later attaches.
  std::function<void(std::set<Ip>)> report_fixed{};
  // Gives this host's endpoint with that ID another share of its container's settings.
  std::function<void(std::string id, EndpointShare, Done<common::Endpoint>)> set_share{};
  // As `attach`, for a container's own networks. A task has no claim.
  std::function<void(control::AttachRequest, std::optional<LeaseClaim>,
                     std::chrono::system_clock::time_point deadline, Done<Attached>)>
      lease{};
  // With `hold`, an attached endpoint's lease becomes held. It fails with kUnavailable while the
  // endpoint's driver restarts.
  std::function<void(manager::Endpoint, bool hold, Done<LeaseReport>)> report_lease{};
  // Runs its argument on the strand, before any later call. The keeper is null if the daemon stops.
  std::function<void(std::function<void(ContainerLeases*)>)> with_leases{};
  // Refuses settings with which no attach to that network could ever succeed.
  std::function<void(std::string network, common::EndpointSpec, std::function<void(Status)>)>
      check_settings{};

  // The remaining calls block. The first two write resolv.conf, hosts and hostname into the
  // directory of a container's name files: when it is created, and before each start.
  using WriteNames =
      std::function<Status(const std::string& directory, const containers::ContainerSpec&)>;
  WriteNames create_name_files{};
  WriteNames renew_name_files{};
  // Makes the default bridge's gateway address answer. It may be empty.
  std::function<void()> provide_gateway{};
};

class NetworkCalls {
 public:
  NetworkCalls(ContainerNetworks networks, std::stop_token stopping)
      : networks_(std::move(networks)), stopping_(std::move(stopping)) {}

  // For callers that must not block, and for the calls that have no wrapper here.
  const ContainerNetworks& async() const { return networks_; }

  Result<control::AttachResponse> attach_one(control::AttachRequest request,
                                             std::chrono::system_clock::time_point deadline) const;
  Result<control::DetachResponse> detach_one(control::DetachRequest request) const;
  Result<Attached> lease(control::AttachRequest request, std::optional<LeaseClaim> claim,
                         std::chrono::system_clock::time_point deadline) const;
  // These three are those of ContainerLeases.
  Status park(const std::vector<EndpointId>& ids) const {
    return each(&ContainerLeases::park, ids);
  }
  Status release(const std::vector<EndpointId>& ids) const {
    return each(&ContainerLeases::release, ids);
  }
  Result<LeaseReport> report_lease(const manager::Endpoint& endpoint, bool hold) const;
  Status check_settings(const std::string& network, common::EndpointSpec spec) const;
  Result<FoundNetwork> find_network(const std::string& network) const;
  Result<common::Endpoint> find_endpoint(const std::string& network,
                                         const std::string& endpoint) const;
  bool is_same_network(const std::string& one, const std::string& other) const;
  // An endpoint that no longer exists needs no name.
  Status rename_endpoint(const std::string& id, const std::string& name) const;
  Result<common::Endpoint> set_share(const std::string& id, EndpointShare share) const;

 private:
  using KeeperCall = void (ContainerLeases::*)(const EndpointId&,
                                               const std::function<void(Status)>&);
  // Makes all calls before it waits for the first answer.
  Status each(KeeperCall call, const std::vector<EndpointId>& ids) const;

  const ContainerNetworks networks_;
  const std::stop_token stopping_;
};

}  // namespace shoal::worker

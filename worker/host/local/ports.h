// What LocalNetworks asks of the world. The daemon gives real ones (worker/host/local/adapters.h),
// tests give fakes. Thread rule: as worker/overlay/ports.h.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ports/ports.h"
#include "vxlan/netlink/open_flows.h"
#include "worker/host/hostnet/host_state.h"
#include "worker/host/local/records.h"
#include "worker/host/local/ways_out.h"
#include "worker/host/publish/publish.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/sandbox/state/attachments.h"

namespace shoal::worker {

// The host's plane (worker/host/hostnet/host_plane.h).
class HostKernel {
 public:
  virtual ~HostKernel() = default;
  virtual void set_state(HostState state, std::function<void(HostPass)> done) = 0;
  virtual void check_namespace(NamespaceRef ref, std::string ifname,
                               std::function<void(Result<NamespaceRef>)> done) = 0;
  // Whether it is this host's own; completed as by check_namespace().
  virtual void check_host_namespace(NamespaceRef ref,
                                    std::function<void(Result<NamespaceRef>)> done) = 0;
  virtual void host_routes(std::function<void(Result<std::vector<Prefix>>)> done) = 0;
  virtual void server_ports(NamespaceRef ref,
                            std::function<void(Result<vxlan::ServerPorts>)> done) = 0;
};

// What is kept in the state directory. Writes are done in the order they are asked for.
class LocalDisk : public EndpointStore {
 public:
  // Outlives the power when `done` is called with ok: networks are there after a reboot.
  virtual void save_networks(LocalRecords records, std::function<void(Status)> done) = 0;
};

// The host's own ports that are published (worker/host/hostnet/reserve.h); answers in the order of
// calls. `to`: the endpoint's addresses that [::1] is relayed to (loopback_relay.h); empty:
// none.
class HostPorts {
 public:
  virtual ~HostPorts() = default;
  // As Reservations::leave_unbound().
  virtual void leave_unbound(const EndpointId& id) = 0;
  virtual void take(const EndpointId& id, std::string owner, std::vector<PortRequest> requests,
                    const RelayTarget& to,
                    std::function<void(Result<std::vector<PortBinding>>)> done) = 0;
  virtual void take_again(const EndpointId& id, std::string owner,
                          std::vector<PortBinding> bindings, const RelayTarget& to,
                          std::function<void(Status)> done) = 0;
  // What `id` has is relayed to another address from now on.
  virtual void relay(const EndpointId& id, const RelayTarget& to) = 0;
  virtual void rename(const EndpointId& id, const std::string& owner) = 0;
  virtual void release(const EndpointId& id) = 0;
};

struct LocalPorts {
  HostKernel& kernel;
  HostPorts& host_ports;
  Sandboxes& sandboxes;
  LocalDisk& disk;
  Clock& clock;
  Rng& rng;
  std::function<void(std::function<void()>)> post;  // runs on the strand, later
  // What the cluster has, as far as this node knows; nothing without one.
  std::function<std::vector<Prefix>()> cluster_subnets;
  std::function<bool(std::string_view name)> cluster_has_network;
  std::function<std::unique_ptr<Timer>()> make_timer;
  // Looks up a network of the cluster by name, ID or ID prefix. It may be empty.
  std::function<std::optional<manager::Network>(const std::string&)> cluster_network{};
  // Returns the name servers that this host uses now. It may be empty.
  std::function<std::vector<Ip>()> name_servers{};
  // Returns the addresses of a bridge that Shoal has not created, if there is one. It may be empty.
  std::function<std::optional<std::vector<Ip>>(const std::string& name)> host_bridge{};
};

}  // namespace shoal::worker

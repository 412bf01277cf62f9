// NetworkDriver is the interface between the attach state machine (sandboxes.h) and a family of
// networks. Worker implements it for overlays. LocalNetworks implements it for the bridge, macvlan,
// ipvlan, host, null and plugin drivers.
//
// A driver allocates an endpoint and plumbs it in separate steps. allocate() and release() reserve
// the name, the addresses and the MAC address, and never see a namespace. join(), plumb() and
// unplumb() put an allocated endpoint into a namespace and take it out again.
//
// Every method is called on the strand. A callback runs on the strand, during the call or later.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "worker/sandbox/attach_request.h"
#include "worker/sandbox/external/name_policy.h"
#include "worker/sandbox/state/attachments.h"

namespace shoal::worker {

struct AllocateRequest {
  EndpointId id;
  std::string network;
  manager::EndpointSpec spec;
  // The managers created this endpoint with a task, and they release it with the task.
  bool preallocated = false;
  Instant deadline = Instant::max();
  std::optional<manager::Endpoint> resumed{};  // a parked lease (lease_keeper.h) with that ID
  LeaseTerms terms{};
};

struct PlumbedInterface {
  std::string ifname;
  uint32_t mtu = 0;
  std::vector<std::string> ports;  // every published port, as PortBinding's text
  Mac mac;                         // if not zero, the address that the interface came with
};

class NetworkDriver {
 public:
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  virtual ~NetworkDriver() = default;

  // Looks up a network by name, ID or unique ID prefix.
  virtual Result<NetworkId> resolve(const std::string& network) const = 0;
  // Returns null for a network that the driver does not know (yet).
  virtual const manager::Network* network(const NetworkId& id) const = 0;
  virtual NameLimits name_limits(const NetworkId& id) const = 0;
  // Returns the addresses of "host-gateway" for a namespace that is on no bridge network.
  virtual std::vector<Ip> host_addresses(const NamespaceRef& /*space*/) const { return {}; }
  // Returns whether the workload's policy lists destinations outside the cluster.
  virtual bool has_outgoing_rules(const NamespaceRef& /*space*/) const { return false; }

  // Checks that the namespace exists, may join the network and has no interface `ifname`. The
  // result identifies the namespace permanently. kNotFound means that the namespace is gone.
  virtual void check_namespace(const AttachRequest& request, const std::string& ifname,
                               Done<NamespaceRef> done) = 0;
  // Validates and completes the request. The result is empty if only allocate() can find the
  // network; the request is then validated again after the allocation.
  virtual Result<NetworkId> validate(AttachRequest& request) const = 0;

  // After kUnavailable, kDeadlineExceeded or kInternal the endpoint may be allocated, and
  // release() follows. After any other error the driver holds nothing for it.
  virtual void allocate(AllocateRequest request, Done<manager::Endpoint> done) = 0;
  // Moves the reservation of an allocated endpoint's name to `name`. It is idempotent, and may have
  // taken effect after kUnavailable or kDeadlineExceeded. announce() follows a success.
  virtual void rename(const manager::Endpoint& endpoint, const std::string& name,
                      const Done<void>& done) = 0;
  // Delays a detach without --force until release() can succeed.
  virtual void when_releasable(const Done<void>& done) { done(ok_status()); }
  // Calls Sandboxes::on_released() once the endpoint is free, which may be long after `done`.
  // `awaited` is false if no client waits, so the driver may queue the work. A lease that the
  // LeaseKeeper holds counts as free, but keeps its name, its addresses and its MAC.
  virtual void release(const manager::Endpoint& endpoint, bool awaited,
                       std::function<void()> done) = 0;

  // LeaseKeeper uses the next five methods.
  virtual bool can_park(const manager::Endpoint& /*endpoint*/) const { return true; }
  // Returns whether allocate() could resume or replace this lease without waiting.
  virtual bool can_allocate(const manager::Endpoint& /*endpoint*/) const { return true; }
  // Returns whether this node knows that its cluster has removed it.
  virtual bool is_removed() const { return false; }
  // Returns the generation of the cluster that allocates now, if a cluster does.
  virtual std::optional<uint64_t> generation() const { return std::nullopt; }
  // The driver must reserve the restored leases, or report them as lost.
  virtual void on_leases_restored() = 0;

  // Runs before the endpoint becomes part of the desired kernel state.
  virtual void join(const Attachment& /*record*/, const Done<void>& done) { done(ok_status()); }
  // Reports that the driver's set of plumbed endpoints in this namespace changed.
  virtual void update(const NamespaceRef& space) = 0;
  virtual void plumb(const Attachment& record, Done<PlumbedInterface> done) = 0;
  // Answers when this driver's interfaces in the namespace are under the workload's network policy.
  // The local driver is asked for an overlay's endpoint too, because it provides the default route.
  virtual void when_enforced(const NamespaceRef& /*space*/, const Done<void>& done) {
    done(ok_status());
  }
  // Brings the kernel up to date after a handed-over endpoint entered or left this namespace.
  virtual void settle(const NamespaceRef& /*space*/, const std::function<void()>& done) { done(); }
  // Publishes an endpoint that is plumbed and persisted, for example its DNS records.
  virtual void announce(const Attachment& record, std::function<void()> done) = 0;
  // Undoes announce() and plumb(). Calls Sandboxes::on_unplumbed() once nothing is left in the
  // kernel, which may be after `done`.
  virtual void unplumb(const Attachment& record, std::function<void()> done) = 0;
};

}  // namespace shoal::worker

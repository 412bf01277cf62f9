// Driver: what a kind of network that this host has for itself means, as values: which specs are
// possible, what the kernel should hold for a network and for an endpoint, and how to say it.
//
// A driver keeps nothing and asks nothing: the same network gives the same desired state for ever,
// so a start compares it with what it finds. What only the host knows (whether an interface name is
// free, whether a parent exists) is found when the state is applied and told as the network's
// error.
//
// Pure. Overlays are not among them: what they need of other hosts is put together by
// worker/overlay/reconcile.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/objects.h"
#include "vxlan/model/host.h"

namespace shoal::worker {

// One endpoint as its driver is asked about it.
struct Placement {
  EndpointId id;
  Mac mac;
  std::vector<Prefix> addresses;  // with the length of their subnet
  std::string ifname;             // empty: any
  bool gateway = false;           // its namespace's way out leads through this network
  bool published = false;         // ports of the host lead to it
};

class Driver {
 public:
  virtual ~Driver() = default;
  virtual std::string_view name() const = 0;
  // Whether its networks have subnets, and its endpoints interfaces of their own.
  virtual bool gives_addresses() const { return true; }
  // More endpoints one network cannot have.
  virtual size_t most_endpoints() const = 0;
  // Everything that can be said of a spec by itself, subnets and names excepted (model/rules).
  // kInvalidArgument; kUnimplemented for what Docker has and this driver has not.
  virtual Status validate(const manager::NetworkSpec& spec) const = 0;
  // Once, when a network of a valid spec is made: what else it has by that.
  virtual Status complete(manager::Network&) const { return ok_status(); }
  // kConflict when the host cannot have both; `other` is of any driver.
  virtual Status beside(const manager::Network&, const manager::Network& /*other*/) const {
    return ok_status();
  }
  // Of networks whose spec is valid.
  virtual vxlan::DesiredHostNetwork network(const manager::Network& network) const = 0;
  virtual vxlan::DesiredEndpoint endpoint(const manager::Network& network,
                                          const Placement& placement) const = 0;
  // The host's address that ports are published on where none is said; 0.0.0.0: every one.
  virtual Ip publishes_at(const manager::Network& network) const = 0;
  // Whether endpoints' published ports are reached at their own addresses, and no port of the host
  // leads to them.
  virtual bool is_routed(const manager::Network&, Family) const { return false; }
  // Whether published ports are reached at endpoints' own addresses by anybody.
  virtual bool is_open(const manager::Network&) const { return false; }
  // kInvalidArgument where no port of the host leads to an endpoint.
  virtual Status may_publish(const manager::Network&) const { return ok_status(); }
  // Whether endpoints have MACs of their own.
  virtual bool has_macs(const manager::Network&) const { return true; }
  // Whether it is a way out for a namespace.
  virtual bool leads_out(const manager::Network& network) const = 0;
  // Sentences for a person: what the network does here.
  virtual std::vector<std::string> explain(const manager::Network& network) const = 0;
};

// Null when it is none of this host's own.
const Driver* find_driver(std::string_view name);
// That of such a network; of a template one that makes nothing.
const Driver* find_driver(const manager::NetworkSpec& spec);

// Whether a plugin makes networks of that driver: Shoal and Docker have none of that name.
bool is_plugin(std::string_view driver);

}  // namespace shoal::worker

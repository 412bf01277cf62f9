// What a Worker asks of the world. The daemon gives real ones (worker/overlay/adapters), tests give
// fakes.
//
// Thread rule: everything is called on the strand and calls back on the strand, later, never from
// inside the call. A port outlives the Worker.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "gossip/driver/gossip.h"
#include "model/objects.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/service/balance/departed_backends.h"
#include "worker/service/balance/service_map.h"
#include "worker/session/catalogue.h"
#include "worker/session/messages.h"

namespace shoal::worker {

struct Lease {
  manager::Endpoint endpoint;
  manager::Network network;
};

// Calls to the leader, found anew and repeated until their deadline.
class ManagerCalls {
 public:
  virtual ~ManagerCalls() = default;
  // Idempotent by id; answered by `deadline` at the latest. kUnavailable and kDeadlineExceeded: it
  // may have happened. `spec` already includes the addresses and the MAC of `terms`.
  virtual void attach(const EndpointId& id, const std::string& network,
                      const manager::EndpointSpec& spec, const LeaseTerms& terms, Instant deadline,
                      std::function<void(Result<Lease>)> done) = 0;
  // Idempotent: what is gone is detached.
  virtual void detach(const EndpointId& id, std::function<void(Status)> done) = 0;
  // Idempotent; the deadline and the errors are those of attach().
  virtual void rename(const EndpointId& id, const std::string& name, Instant deadline,
                      std::function<void(Status)> done) = 0;
  // Whether a session with the leader is active now.
  virtual bool reachable() const = 0;
  // Nodes are heard again, or somebody waits: if no session is active, tries for one soon.
  virtual void hurry() = 0;
  // Gossip misses the host of `manager`: if it serves the session, it must answer soon or lose it.
  virtual void doubt(const HostPort& manager) = 0;
  // This node follows what they said of services, up to this round.
  virtual void tell_services_in_place(uint64_t round) = 0;
  // The inbound rules in the kernel follow the identities up to this round.
  virtual void tell_identities_in_place(uint64_t round) = 0;
};

// The data plane (worker/overlay/attach/data_plane.h).
class Kernel {
 public:
  virtual ~Kernel() = default;
  virtual void set_state(WorkerState state, std::function<void(PassResult)> done) = 0;
  virtual void check_namespace(NamespaceRef ref, std::string ifname,
                               std::function<void(Result<NamespaceRef>)> done) = 0;
  virtual void remove_all(std::function<void(Status)> done) = 0;
};

// The way out of namespaces that are on overlays (worker/host/local/gwbridge.h).
class WaysOut {
 public:
  virtual ~WaysOut() = default;
  // From now on: whether overlays of that namespace, whose subnets these are, want it to have one.
  // `priority` is the highest gateway priority among the overlays that are not internal.
  virtual void lead(const NamespaceRef& space, bool wanted, const std::vector<Prefix>& overlays,
                    int32_t priority) = 0;
  // Called at once, or when the namespace is as it was asked to be; else why it is not.
  virtual void when_led(const NamespaceRef& space, std::function<void(Status)> done) = 0;
  // Fails if the namespace would need a port of the gateway bridge, and none is free.
  virtual Status check_room(const NamespaceRef& space) const = 0;
  // All that want one have said so: what others had goes.
  virtual void settle() = 0;
  // Ports of this host that lead to that namespace by its way out, as `-p` says them, until the
  // endpoint withdraws them; answers with PortBinding's text. `owner`: for the refusals of others.
  virtual void publish(const EndpointId& id, const NamespaceRef& space, std::string owner,
                       std::vector<std::string> ports,
                       std::function<void(Result<std::vector<std::string>>)> done) = 0;
  // What an earlier process published.
  virtual void publish_again(const EndpointId& id, const NamespaceRef& space, std::string owner,
                             const std::vector<std::string>& bindings) = 0;
  virtual void withdraw(const EndpointId& id) = 0;
};

// What leads to services by their VIPs (worker/service/balance/balancer.h). What is told is done in
// order.
class Balance {
 public:
  virtual ~Balance() = default;
  // That namespace is on these networks from now on. Without any, nothing of ours stays in it.
  virtual void lead(const NamespaceRef& space, std::vector<NetworkId> networks,
                    std::function<void(Status)> done) = 0;
  // `done` (may be empty) when every namespace on their networks follows.
  virtual void change(std::vector<VipChange> changes, std::function<void()> done) = 0;
  // Deletes the conntrack entries of these backends, after all earlier changes.
  virtual void reset_flows(LostBackends lost) = 0;
};

struct CacheChanges;

// The state directory.
class Disk : public EndpointStore {
 public:
  // Outlives this process when `done` is called with ok.
  virtual void save_epoch(uint64_t epoch, std::function<void(Status)> done) = 0;
  // What the managers said last, to start from while they are away. Written in the order of the
  // calls; `done` when that is over. What cannot be written is logged.
  virtual void save_cluster(ClusterInfo cluster, Catalogue::Content content,
                            std::function<void(Status)> done) = 0;
  // Adds to what save_cluster() wrote (worker/assignments/cache_log.h), in the same order. After an
  // error of either method, it fails until save_cluster() has succeeded.
  virtual void log_cluster_changes(CacheChanges changes, std::function<void(Status)> done) = 0;
};

struct Ports {
  ManagerCalls& managers;
  Kernel& kernel;
  Sandboxes& sandboxes;
  WaysOut& ways_out;
  Balance& balance;
  Disk& disk;
  Clock& clock;
  Rng& rng;
  std::function<void(std::function<void()>)> post;  // runs on the strand, later
  std::function<std::unique_ptr<Timer>()> make_timer;
  std::function<Result<std::unique_ptr<gossip::Gossip>>(gossip::KeyRing keys, uint64_t epoch,
                                                        gossip::Observer& observer)>
      start_gossip;
  // Something came or went of nodes, and of what is attached here or there. May be empty.
  std::function<void()> on_change = nullptr;
  // Receives the gossip notes of other nodes. May be empty.
  std::function<void(const NodeId& from, const Bytes& body)> on_note = nullptr;
  // Receives what may be a beacon or a query for the managers. May be empty.
  std::function<void(const HostPort& from, ByteView datagram)> on_marked_datagram = nullptr;
  // Receives the other nodes' entries in withdrawal_table(). A removed entry has an empty value.
  std::function<void(const NodeId& owner, const std::string& key, ByteView value)> on_withdrawal =
      [](const NodeId&, const std::string&, ByteView) {};
  std::function<void()> on_gossip_started = [] {};
  // The network namespace of one of this node's tasks is gone.
  std::function<void(const TaskId&)> on_task_gone = [](const TaskId&) {};
  // Returns the generation of the last leader that accepted this node.
  std::function<uint64_t()> generation = [] { return 0; };
};

}  // namespace shoal::worker

// The ports that the overlay driver and its parts call. The daemon supplies real ones
// (worker/assembly/adapters.h), and tests supply fakes.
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
#include "worker/assignments/cache_store.h"
#include "worker/host/local/ways_out.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/service/balance/balance.h"
#include "worker/session/manager_calls.h"

namespace shoal::worker {

// The data plane (worker/overlay/attach/data_plane.h).
class Kernel {
 public:
  virtual ~Kernel() = default;
  virtual void set_state(WorkerState state, std::function<void(PassResult)> done) = 0;
  virtual void check_namespace(NamespaceRef ref, std::string ifname,
                               std::function<void(Result<NamespaceRef>)> done) = 0;
  virtual void remove_all(std::function<void(Status)> done) = 0;
};

// The state directory.
class Disk : public EndpointStore, public CacheStore {
 public:
  // Outlives this process when `done` is called with ok.
  virtual void save_epoch(uint64_t epoch, std::function<void(Status)> done) = 0;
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

// ServiceMap: which names and VIPs the services have on the networks of this host, and to which
// tasks each leads.
//
//   of a service          named                      has
//   with VIPs             NAME and its aliases       the VIPs
//   without (dnsrr)       NAME and its aliases       the tasks' addresses
//   either                tasks.NAME, tasks.ALIAS    the tasks' addresses
//
// The tasks are those that worker/service/backends.h selects. tasks.NAME serves to discover peers,
// so it also lists the tasks that this node cannot reach.
//
// With shoal.traffic=local, a VIP has only the tasks on this host, as long as there are any.
//
// A change of one backend costs the same in a service of any size. Only a change of the service
// itself, or a network that this host joins, visits all backends.
//
// Pure; what follows from a call is collected until take().
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "worker/dns/names/name_table.h"
#include "worker/service/backends.h"
#include "worker/service/balance/slot_list.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

// An edit of a VIP's list of backends. The list of a new VIP is empty before its first change.
struct VipChange : SlotEdit {
  NetworkId network;
  Ip vip;
  bool removed = false;          // The VIP is gone, and `left` has all of its backends.
  std::vector<Ip> missing{};     // These addresses of `left` cannot answer a pending request.
  bool client_affinity = false;  // each namespace has one of the backends
};

// Both lists are in the order in which they must be applied.
struct ServiceChanges {
  std::vector<dns::NameChange> names;
  std::vector<VipChange> vips;
};

class ServiceMap {
 public:
  // `catalogue` outlives this object.
  explicit ServiceMap(const Catalogue& catalogue, NodeId self = {})
      : catalogue_(catalogue), self_(std::move(self)) {}

  // The catalogue has applied `delta`. Changes from before the first join() may be left out.
  void follow(const ServiceDelta& delta);
  void set_missing(const NodeId& node, bool missing);
  const std::set<NodeId>& missing() const { return missing_; }
  void set_reach(PeerReach reach);
  const PeerReach& reach() const { return reach_; }
  // A network that this host is on, by its name now; one that it left.
  void join(const NetworkId& network, const std::string& name);
  void leave(const NetworkId& network);

  bool has_vips(const NetworkId& network) const;
  ServiceChanges take() { return std::exchange(changes_, {}); }

 private:
  // A DNS record. Its addresses are counted, because two tasks may have the same one.
  struct Record {
    dns::NameEntry entry;  // without `ips`
    std::map<Ip, uint32_t> addresses;
  };
  struct Vip {
    SlotList list;
    bool local = false;  // The list has only the tasks on this host.
  };
  // One service on one network that this host has joined.
  struct OnNetwork {
    BackendSelection usable;
    BackendSelection listed;  // for tasks.NAME
    std::map<TaskId, std::vector<Ip>> local;
    Record own;
    Record tasks;
    std::map<Ip, Vip> vips;
    bool by_dns = false;
    bool prefers_local = false;
    bool client_affinity = false;
  };
  using Key = std::pair<NetworkId, ServiceId>;

  void drop_obsolete(const ServiceId& service);
  void drop(const NetworkId& network, const OnNetwork& on);
  void drop_vip(const NetworkId& network, const Ip& address, const Vip& vip);
  void rebuild(const ServiceView& view, const ServiceView::Network& network);
  // These three collect changes for settle().
  void revisit(const NodeId& node);
  void revisit(const ServiceId& service, const TaskId& task);
  void revisit(const ServiceView& view, const NetworkId& network, OnNetwork& on,
               const ServiceView::Backend& backend);
  void settle();
  void replace_record(Record& record, Record now);
  void send_record(const Record& record);
  void edit_record(Record& record, const BackendSelection::Change& change);
  // Without `change`, the list is compared with the whole selection.
  static SlotEdit edit_slots(const OnNetwork& on, Family family, Vip& vip,
                             const BackendSelection::Change* change);
  void send_vip(const NetworkId& network, const Ip& address, const OnNetwork& on, SlotEdit edit,
                const std::vector<Ip>& missing);

  const Catalogue& catalogue_;
  NodeId self_;
  std::map<Key, OnNetwork> services_;
  std::set<Key> unsettled_;
  std::map<NetworkId, std::string> joined_;
  std::map<NetworkId, size_t> vips_;  // how many
  std::set<NodeId> missing_;
  PeerReach reach_;
  ServiceChanges changes_;
};

}  // namespace shoal::worker

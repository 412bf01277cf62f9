// Peers: the endpoints of other nodes, as gossip tells them: fed into the name table and kept for
// the data plane. Used on the strand only.
//
// A node that failed may be one whose daemon alone is gone while its endpoints go on. So their
// names are hidden and the data plane keeps the way to them, until the node is back and has not
// announced them again, has left or was removed, or somebody else has the address.
//
// The names stay while the node is kept, which means that its data plane process sends beacons.
// Tasks that are no longer backends lose theirs even then, because the node cannot withdraw them.
//
// An endpoint that loses its address to a later lease (address_claims.h) has neither names nor a
// route. This host's own endpoints take part in that decision.
//
// A change of one endpoint, or of one node, reads only the endpoints that it concerns.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "model/objects.h"
#include "worker/dns/names/name_table.h"
#include "worker/overlay/address_claims.h"
#include "worker/service/peer_liveness.h"
#include "worker/session/record.h"
#include "worker/types/state.h"

namespace shoal::worker {

class Peers {
 public:
  // `self`: this host's VTEP. Entries that name it are leftovers of an earlier life of this host.
  // `liveness` learns of a failure before the entries of that node are removed.
  Peers(dns::NameTable& names, Ip self, const PeerLiveness& liveness)
      : names_(names), self_(std::move(self)), liveness_(liveness) {}

  // This host moved. Entries that name its old VTEP now belong to the node that took that address.
  void set_self(const Ip& self);
  // A record for which `is_foreign` returns true has no effect until reconsider() finds otherwise.
  void ignore_if(std::function<bool(const NodeId&, const EndpointRecord&)> is_foreign) {
    is_foreign_ = std::move(is_foreign);
  }
  // Applies the ignored records that count now. True when something changed for the data plane.
  bool reconsider();

  // True when something changed for the data plane.
  bool upsert(const NetworkId& network, const std::string& network_name, const std::string& key,
              const NodeId& owner, EndpointRecord record);
  bool remove(const NetworkId& network, const std::string& key, const NodeId& owner);
  void remove_network(const NetworkId& network);

  // Adds or updates an endpoint of this host, and returns whether it loses. The caller manages its
  // names. Both calls may change remotes(), which revision() then shows.
  bool put_local(const NetworkId& network, const std::string& key, EndpointRecord record,
                 bool pinned);
  void remove_local(const NetworkId& network, const std::string& key);
  // `changed` receives the key of a local endpoint that has begun or ceased to lose. It must not
  // call this object.
  void watch_locals(std::function<void(const std::string&)> changed) {
    on_local_ = std::move(changed);
  }
  // `named` receives the owner and the VTEP of each new or changed record. It must not call this
  // object either.
  void watch_vteps(std::function<void(const NodeId&, const Ip&)> named) {
    on_vtep_ = std::move(named);
  }

  // `backends` are the node's tasks that services still use.
  void keep(const NodeId& owner, std::set<manager::TaskId> backends);
  void stop_keeping(const NodeId& owner);
  bool hides_endpoints_of(const NodeId& owner) const;
  // Forgets hidden endpoints: of a node that does not come back, of all that are not failed, or
  // that have one of these addresses. True when something changed for the data plane. If the new
  // lease has a `rank`, the hidden endpoints with a higher one stay.
  bool drop_node(const NodeId& owner);
  bool drop_hidden();
  bool drop_taken(const NetworkId& network, const std::string& by, const std::vector<Ip>& ips,
                  const Mac& mac, LeaseRank rank = {});

  const SharedList<RemoteEndpoint>& remotes() const { return remotes_; }
  // Returns a number that changes whenever records() of that network does.
  uint64_t revision(const NetworkId& network) const;
  // Of one network; hidden ones too, as what they said goes on.
  std::vector<EndpointRecord> records(const NetworkId& network) const;
  // The same without copies. Any change invalidates the pointers.
  std::vector<const EndpointRecord*> view(const NetworkId& network) const;
  // Null unless that node has the endpoint. It may be hidden.
  const EndpointRecord* find(const NetworkId& network, const std::string& key,
                             const NodeId& owner) const;
  // Whether an endpoint of the network has the address. The endpoint may be hidden.
  bool has_address(const NetworkId& network, const Ip& ip) const;
  size_t size() const { return count_ - hidden_.size(); }  // those that are not hidden

 private:
  using Known = Claimant;
  struct Ignored {
    std::string network_name;
    NodeId owner;
    EndpointRecord record;
  };
  struct Table {
    std::map<std::string, Known> endpoints;  // by key
    std::map<std::string, Known> locals;
    AddressClaims claims;  // of both
    uint64_t revision = 0;
  };
  using Place = std::pair<NetworkId, std::string>;
  // Hidden endpoints are looked up by their owner, name, MAC address and IP addresses.
  using Trait = std::variant<NodeId, std::string, Mac, Ip>;

  static std::vector<Trait> traits_of(const Known& known);
  void hide(const Place& place, const Known& known);
  // Returns whether the endpoint was hidden.
  bool unhide(const Place& place);
  // The result covers all networks.
  std::set<Place> hidden_with(const Trait& trait) const;
  void erase(const NetworkId& network, const std::string& key);
  // Gives another node's endpoint its names, unless it loses, or is hidden and not kept.
  void update_names(const Place& place);
  void review(const NetworkId& network, const std::vector<Known*>& claimants);
  void set_routed(const NetworkId& network, const Known& known, bool routed);
  // Returns whether there was anything to drop.
  bool drop(const std::set<Place>& places);

  dns::NameTable& names_;
  Ip self_;
  const PeerLiveness& liveness_;
  std::map<NetworkId, Table> networks_;
  SharedList<RemoteEndpoint> remotes_;  // one for each Known that does not lose, sorted
  size_t count_ = 0;                    // of the other nodes' endpoints
  std::function<void(const std::string&)> on_local_;
  std::function<void(const NodeId&, const Ip&)> on_vtep_;
  std::function<bool(const NodeId&, const EndpointRecord&)> is_foreign_;
  std::map<Place, const Known*> hidden_;
  std::map<Trait, std::set<Place>> hidden_by_;
  uint64_t last_revision_ = 0;
  std::map<NodeId, std::set<manager::TaskId>> kept_;  // with their backends
  std::map<Place, Ignored> ignored_;                  // foreign, or they name self_
};

// The name table's entry of an endpoint whose gossip key is `key`.
dns::NameEntry name_entry(const NetworkId& network, const std::string& network_name,
                          const std::string& key, const EndpointRecord& record);

}  // namespace shoal::worker

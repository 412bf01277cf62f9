// Gwbridge: the way out of namespaces that are on overlays. An overlay leads to its own endpoints
// alone; so a namespace that is on one that is not internal, and on no other network that leads
// out, gets a leg: an endpoint of the host's bridge "shoal_gwbridge", with the default routes of
// both families. Legs do not reach each other, and nobody attaches or detaches them. A namespace
// also gets a leg when an overlay has a higher gateway priority than each of its local networks,
// and when a network plugin gives it no gateway and no other network does.
//
// What should be is a function of which namespaces the overlays want led and of what else those are
// on; review() makes it so, whatever changed. The bridge is made for the first leg and goes
// kLinger after the last. It is one of the book's networks; its subnets overlap no route of the
// host, no overlay and no other network of it, and are drawn anew when one that comes later does.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/lifetime.h"
#include "worker/host/local/book.h"
#include "worker/host/local/ipv4_servers.h"
#include "worker/host/local/ports.h"
#include "worker/host/local/workload_policies.h"

namespace shoal::worker {

class Gwbridge final : public WaysOut {
 public:
  // Endpoints come and go together; the bridge need not.
  static constexpr Duration kLinger = std::chrono::seconds(10);
  // What cannot be made is tried again so often, and with the next that wants it.
  static constexpr Duration kRetry = std::chrono::seconds(30);

  // What it has in common with the host's other networks.
  struct Home {
    std::function<Book&()> book;
    // What else this namespace is on that leads out; null: nothing.
    std::function<const manager::Endpoint*(const std::string& space)> way_out;
    const WorkloadPolicies& policies;
    // The result of has_leg() or ports_of() changed for this namespace.
    std::function<void(const NamespaceRef&)> egress_changed;
    // The kernel has applied such a change.
    std::function<void(const std::string& space)> egress_applied;
    std::function<void(const Attachment&)> depart;  // out of the kernel, then off the disk
    // The book's: to be written down, and `done` when they are.
    std::function<void(std::function<void(Status)> done)> networks_changed;
    std::function<void(std::function<void(const HostPass&)>)> refresh_kernel;
    std::function<Ip(const manager::Network&)> publishes_at;  // for a port without an address
    // Calls `done` when the host has those of the requested addresses that it creates on demand.
    std::function<void(const std::vector<PortRequest>&, const std::function<void()>& done)>
        provide_addresses;
  };
  // Of the bridge, when it is made next.
  struct Settings {
    std::vector<Prefix> subnets;  // one of a family at most; what is missing is drawn
    bool ipv6 = true;             // false: no IPv6 subnet is allocated
    bool kernel_ipv6 = true;      // false: a configured IPv6 subnet is ignored too
  };

  Gwbridge(LocalPorts& ports, Home home);

  void configure(Settings settings) { settings_ = std::move(settings); }

  void lead(const NamespaceRef& space, bool wanted, const std::vector<Prefix>& overlays,
            int32_t priority) override;
  void when_led(const NamespaceRef& space, std::function<void(Status)> done) override;
  Status check_room(const NamespaceRef& space) const override;
  void check_subnet(const NamespaceRef& space, const std::function<void(Status)>& done) override;
  // Fails unless the bridge exists, or the pools have its subnets. `routes` are the host's.
  Status check_pools(const std::vector<Prefix>& routes) const;
  void settle() override;
  void publish(const EndpointId& id, const NamespaceRef& space, std::string owner,
               std::vector<std::string> ports,
               std::function<void(Result<std::vector<std::string>>)> done) override;
  void publish_again(const EndpointId& id, const NamespaceRef& space, std::string owner,
                     const std::vector<std::string>& bindings) override;
  void withdraw(const EndpointId& id) override;
  // Says whether the namespace has an endpoint of a plugin that relies on the gwbridge.
  void serve_plugin(const NamespaceRef& space, bool wanted);
  // Published by overlays, for the way out of that namespace; PortBinding's text.
  std::vector<std::string> ports_of(const std::string& key) const;
  // Takes everything away that plugins do not need, at once.
  void close(std::function<void()> done);

  // What an earlier process left: the network is looked for in the book, then each leg is named
  // (false: it is none). Those that nobody wants go with settle().
  void adopt();
  bool adopt(const Attachment& attachment);
  // Something else that this namespace is on came or went.
  void review(const std::string& key);
  // The policies of services may have changed.
  void review_policies();
  // The namespace of that endpoint is gone; false: it is none of its legs.
  bool on_gone(const EndpointId& id);

  // A leg holds the default routes of its namespace, so no local endpoint may have one.
  bool has_leg(const std::string& key) const;
  // Returns whether the namespace's gateway endpoint has an `out` list that allows something.
  bool has_outgoing_rules(const std::string& key) const;
  // Returns an empty ID if the namespace has no endpoint on the gateway bridge.
  EndpointId leg_id(const std::string& key) const;
  bool is_leg(const manager::Endpoint& endpoint) const {
    return !network_.empty() && endpoint.network_id == network_;
  }
  std::vector<manager::Endpoint> endpoints() const;        // the legs
  std::map<std::string, EndpointId> endpoint_ids() const;  // by space_key()
  // Puts the legs among what the kernel should hold, which is in the order of ids.
  void add_wanted(HostEndpoints& endpoints) const;
  // Why some have no way out; empty: all have.
  const std::string& problem() const { return problem_; }

 private:
  struct Leg {
    Attachment record;
  };
  // Of an endpoint of an overlay.
  struct Publication {
    NamespaceRef space;
    std::vector<std::string> bindings;
    RelayTarget relayed;  // where [::1] leads
    // The ID that HostPorts knows. A CNI runtime asks each network of a container for the same
    // ports, so those endpoints share one reservation until the last of them leaves.
    EndpointId reservation;
  };
  struct Space {
    NamespaceRef ref;
    bool wanted = false;
    std::optional<bool> for_plugin;  // empty: the namespace never had such an endpoint
    int32_t priority = 0;            // the leg's record keeps it across a restart
    std::optional<Leg> leg;
    int passes = 0;  // of the kernel that it waits for
    Status last = ok_status();
    std::vector<std::function<void(Status)>> waiting;

    bool is_needed() const { return wanted || for_plugin.value_or(false); }
  };

  std::shared_ptr<const HostEndpoint> wanted_of(const Attachment& record) const;
  HostEndpoints::iterator find_wanted(const EndpointId& id);
  // Adds the desired kernel state of a gateway endpoint, or replaces it.
  void put_wanted(const Attachment& record);
  Publication& add_publication(const EndpointId& id, Publication publication);
  const manager::Endpoint* way_out(const std::string& key) const;
  void take_ports(const EndpointId& id, const NamespaceRef& space, const std::string& owner,
                  const std::vector<std::string>& ports,
                  std::function<void(Result<std::vector<std::string>>)> done);
  bool is_external(const EndpointId& id) const;
  // Returns the publication of another endpoint in that namespace that asked for the same ports.
  const Publication* find_twin(const EndpointId& id, const std::string& key) const;
  void ports_changed(const NamespaceRef& space);
  // Returns whether the relay may have to serve other addresses than [::1].
  bool watch_servers(const std::string& key);
  void relay_ports(const std::string& key);
  // Copies the workload's policy into the record of its gateway endpoint, which keeps it for the
  // next start. Returns whether it changed.
  bool update_policy(const std::string& key, manager::EndpointSpec& spec) const;
  void review_policy(const std::string& key, Leg& leg);
  void save_leg(const Leg& leg);
  bool is_due(const std::string& key, const Space& space) const;
  void review_all();
  void put_leg(const std::string& key, Space& space);
  void take_leg(const std::string& key, Space& space);
  void pass_soon(const std::string& key);
  struct Turn {
    std::vector<std::string> keys;
    std::vector<EndpointId> taken;      // legs, whose leases end with it
    std::vector<EndpointId> withdrawn;  // endpoints, whose ports do
  };
  void passed(const Turn& turn, const HostPass& pass);
  void tell(const std::string& key);
  void tell_all();

  void make_network();
  std::vector<Prefix> ranges_to_avoid(const std::vector<Prefix>& routes) const;
  Result<NetworkId> create_network(const std::vector<Prefix>& routes);
  void remove_network();
  void record();
  bool overlaps(const std::vector<Prefix>& overlays) const;
  void move();
  // After whatever may have left it without legs.
  void rest();
  bool is_idle() const;
  void fail(const Error& error);

  LocalPorts& ports_;
  const Home home_;
  Settings settings_;
  Lifetime lifetime_;
  NetworkId network_;      // empty: there is none
  bool recorded_ = false;  // it is on disk, and so are its legs
  bool changing_ = false;  // it is being made or removed
  bool removing_ = false;  // only the kernel still has it
  bool moving_ = false;    // it goes as soon as no leg is left, to be made elsewhere
  bool settled_ = false;
  std::map<std::string, Space> spaces_;
  HostEndpoints wanted_;  // of every gateway endpoint, by ascending ID
  // For the next pass, which is asked for when this turn of the strand is over.
  Turn next_;
  std::map<EndpointId, Publication> published_;
  std::map<std::string, std::set<EndpointId>> publishers_;  // of published_, by space_key()
  std::vector<std::function<void()>> closing_;
  std::string problem_;
  std::unique_ptr<Timer> timer_;  // to try again, or to remove the bridge
  Ipv4Servers ipv4_servers_;
};

}  // namespace shoal::worker

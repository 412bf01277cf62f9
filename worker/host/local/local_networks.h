// LocalNetworks: the networks that this host has for itself, with or without a cluster: created,
// removed, attached to and detached from. What Worker is for overlays, without managers.
//
// LocalNetworks is the local driver of the attach state machine (worker/sandbox/sandboxes.h).
// A network is on disk before its bridge is created, and its bridge exists before the create is
// answered. A start restores every network.
//
// Thread rule: the strand owns it; every callback comes on the strand.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/runtime/unanswered.h"
#include "base/types/lifetime.h"
#include "containers/network/network_order.h"
#include "worker/host/local/book.h"
#include "worker/host/local/gwbridge.h"
#include "worker/host/local/ports.h"
#include "worker/host/local/predefined.h"
#include "worker/host/local/swarm_networks.h"
#include "worker/host/local/workload_policies.h"
#include "worker/host/plugins/plugins.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

struct EdgeOwners;

// What the operator of this host chose, for networks that are made from then on.
struct LocalSettings {
  std::vector<LocalPool> pools;  // without one of IPv4 Docker's, of IPv6 the host's own ULA
  // By driver, for what a create does not say.
  std::map<std::string, std::map<std::string, std::string>> default_options;
  // Published ports are reached at endpoints' own addresses, from outside, on every network. Read
  // by start() only.
  bool direct_routing = false;
  // The same; null: there is none.
  std::optional<manager::NetworkSpec> default_bridge = predefined_spec(kDefaultBridge);
  Gwbridge::Settings gwbridge;
  // For ports that are published from then on, if neither they nor their bridge name an address.
  Ip default_binding{};
  bool bridge_exists = false;  // An earlier daemon left it in the kernel. Read by start() only.
};

class LocalNetworks final : private NetworkDriver {
 public:
  explicit LocalNetworks(LocalPorts ports);
  ~LocalNetworks();

  // Before start(), and at any time after it.
  void configure(LocalSettings settings);
  // Before start(): else there are none. `ledger`: what was saved last.
  void use_plugins(plugin::Plugins::Ports ports, plugin::Ledger ledger);
  // Of namespaces on overlays.
  Gwbridge& gwbridge() { return gwbridge_; }
  SwarmNetworks& swarm_networks() { return swarm_networks_; }
  Sandboxes& sandboxes() { return ports_.sandboxes; }
  // Goes on from what is on disk. kDataLoss when it cannot be: the daemon must not run on it.
  // `routes`: of this host, which the default bridge keeps off. One that cannot be as configured
  // is among problems().
  Status start(const LocalRecords& records, const EndpointRecords& attachments,
               const std::vector<Prefix>& routes = {});
  // Answers what is in flight: kUnavailable where nothing will be left of it, else
  // kDeadlineExceeded. The kernel stays as it is.
  void stop();

  // Errors as Book::configured's and create's; kAlreadyExists also for the name of a network of the
  // cluster or of an interface that is the host's.
  void create(manager::NetworkSpec spec, std::function<void(Result<manager::Network>)> done);
  // `network`: name, id, or unique prefix of an id. kConflict while it has endpoints.
  void remove(const std::string& network, std::function<void(Result<NetworkId>)> done);
  void attach(AttachRequest request, std::function<void(Result<Attached>)> done) {
    ports_.sandboxes.attach(Scope::kLocal, std::move(request), std::move(done));
  }
  // `endpoint`: name, id or prefix of an id; `network` may be empty when that is unique.
  void detach(const std::string& network, const std::string& endpoint,
              std::function<void(Status)> done) {
    ports_.sandboxes.detach(Scope::kLocal, network, endpoint, false, std::move(done));
  }
  // Renames any endpoint of this host. That includes overlay endpoints, whose published ports are
  // reserved here too.
  void rename_endpoint(const EndpointId& id, const std::string& name,
                       const std::function<void(Status)>& done);
  // Gives any attached endpoint of this host another share, and returns the endpoint as it is then.
  // After a failure, the endpoint may publish no port. One endpoint's calls must not overlap.
  void set_share(const EndpointId& id, const EndpointShare& share,
                 const std::function<void(Result<manager::Endpoint>)>& done);
  // Keeps the default bridge in the kernel for Gwbridge::kLinger, unless its subnet collides.
  // Containers on any network expect the host at its gateway address.
  void keep_default_bridge(const std::function<void()>& done);
  // From the plane.
  void on_endpoint_gone(const EndpointId& id, const std::string& reason);
  // Nothing of it is left: it need not be remembered.
  void on_endpoint_departed(const EndpointId& id) {
    ports_.sandboxes.on_unplumbed(Scope::kLocal, id);
  }
  void on_kernel_problems(std::vector<std::string> problems) { problems_ = std::move(problems); }

  // Applies the policies of the cluster's services to this host's tasks. Both objects must live
  // until the next call. If they are null, every workload keeps its policy.
  void follow_cluster(const Catalogue* catalogue, PolicyResolver* services);
  // This host has left its cluster.
  void forget_cluster();
  // Returns what read_edge_flows() needs (edge_flows.h).
  EdgeOwners edge_owners() const;

  // Returns the subnets that local networks have or are configured to have, and their pools. The
  // host's name servers are among the subnets, so that overlays avoid them too.
  manager::LocalRanges ranges() const;
  // `changed` is called whenever ranges() may have changed. It may be empty.
  void watch_ranges(std::function<void()> changed) { on_ranges_ = std::move(changed); }
  // Nothing announces a new name server, so the owner calls this every few seconds.
  void review_ranges() const;
  // Returns the host's name servers that run elsewhere, as host routes.
  std::vector<Prefix> name_servers() const;
  // Takes the addresses that containers request. Local networks and overlays allocate them last.
  void set_fixed_addresses(std::set<Ip> fixed);

  const Book& book() const { return *book_; }
  // Returns whether a name, ID or ID prefix means a network of this host. An ambiguous prefix does,
  // so that it is refused here. A prefix that is also the name of an overlay means the overlay.
  bool is_local_network(const std::string& reference) const;
  // Returns whether "host-gateway" has an address for an endpoint of a network with this spec.
  bool knows_host(const manager::NetworkSpec& spec) const;
  // The one endpoint, attached here, that is meant. kNotFound, kInvalidArgument (ambiguous).
  Result<manager::Endpoint> find_endpoint(const std::string& network,
                                          const std::string& endpoint) const;
  // Attached endpoints, of one network or (empty) of all; not the gwbridge's.
  std::vector<manager::Endpoint> endpoints(const NetworkId& network) const;
  std::vector<manager::Endpoint> legs() const { return gwbridge_.endpoints(); }
  std::map<std::string, EndpointId> gateway_endpoints() const { return gwbridge_.endpoint_ids(); }
  std::vector<Attachment> attachments() const {
    return ports_.sandboxes.table().attached(Scope::kLocal);
  }
  std::vector<std::string> problems() const;
  // Sentences for a person: what the network does here, and what it lacks.
  std::vector<std::string> explain(const manager::Network& network) const;
  WallTime now() const { return ports_.clock.wall(); }

 private:
  // NetworkDriver (local_driver.cc; check_namespace() is in local_predefined.cc).
  Result<NetworkId> resolve(const std::string& network) const override;
  const manager::Network* network(const NetworkId& id) const override { return book_->network(id); }
  NameLimits name_limits(const NetworkId& id) const override {
    return {.aliases = id != default_bridge_};
  }
  std::vector<Ip> host_addresses(const NamespaceRef& space) const override;
  bool has_outgoing_rules(const NamespaceRef& space) const override {
    return gwbridge_.has_outgoing_rules(space_key(space));
  }
  void check_namespace(const AttachRequest& request, const std::string& ifname,
                       Done<NamespaceRef> done) override;
  Result<NetworkId> validate(AttachRequest& request) const override;
  void allocate(AllocateRequest request, Done<manager::Endpoint> done) override;
  void release(const manager::Endpoint& endpoint, bool awaited,
               std::function<void()> done) override;
  void rename(const manager::Endpoint& endpoint, const std::string& name,
              const Done<void>& done) override;
  bool can_park(const manager::Endpoint& endpoint) const override;
  void on_leases_restored() override;
  void join(const Attachment& record, const Done<void>& done) override;
  void update(const NamespaceRef& space) override;
  void plumb(const Attachment& record, Done<PlumbedInterface> done) override;
  void when_enforced(const NamespaceRef& space, const Done<void>& done) override;
  void announce(const Attachment& record, std::function<void()> done) override;
  void unplumb(const Attachment& record, std::function<void()> done) override;
  void reserve_ports(manager::Endpoint endpoint, const Done<manager::Endpoint>& done);
  // Frees the host ports of an endpoint and, unless its lease is held, its name and its addresses.
  // It is idempotent.
  void free_lease(const EndpointId& id);

  // The steps of set_share() (local_shares.cc).
  void publish_share(const Attachment& record, std::vector<std::string> ports, bool by_gwbridge,
                     const Done<manager::Endpoint>& done);
  void release_ports(const EndpointId& id, bool by_gwbridge);
  // As Sandboxes::amend(), but also waits for the kernel.
  void amend(const EndpointId& id, const std::function<void(Attachment&)>& edit,
             const Done<Attachment>& done);

  // Networks that every host has (local_predefined.cc).
  Status predefine(const LocalRecords& records, const EndpointRecords& attachments,
                   const std::vector<Prefix>& routes);
  bool default_bridge_in_use() const;
  bool renew_default_bridge(std::vector<Prefix> avoid);
  void review_default_bridge(std::function<void()> done);
  void prepare_network(const NetworkId& network, std::function<void()> done);
  void leave_default_bridge();
  void linger();
  bool is_default_gateway(const Ip& address) const;
  bool has_port_on_default_gateway() const;
  // A port can be reserved only on an address that the kernel has. `network` publishes the ports.
  void provide_default_gateway(const NetworkId& network, const std::vector<PortRequest>& requests,
                               const std::function<void()>& done);
  bool is_made(const manager::Network& network) const;

  void take_ports_again(std::function<void()> done);
  void create_as(const NetworkId& id, manager::NetworkSpec spec,
                 std::function<void(Result<manager::Network>)> done);
  void create_whole(const NetworkId& id, manager::NetworkSpec spec,
                    std::function<void(Result<manager::Network>)> done);
  void create_at(const NetworkId& id, const manager::NetworkSpec& spec,
                 const std::vector<Prefix>& routes,
                 std::function<void(Result<manager::Network>)> done);
  void create_made(const manager::Network& network, const HostPass& pass,
                   std::function<void(Result<manager::Network>)> done);

  // What networks of plugins need besides (local_plugins.cc).
  static plugin::Plugins::Ports no_plugins(std::function<void(std::function<void()>)> post);
  Status restore(const manager::Endpoint& endpoint);
  void start_plugins();
  void create_with_plugins(const NetworkId& id, const manager::NetworkSpec& spec,
                           const std::function<void(Result<manager::Network>)>& done);
  // What its options and ports say, as the network's driver reads them.
  static Status read_request(const manager::Network& network, AttachRequest& request);
  bool is_of_plugin(const manager::Endpoint& endpoint) const;
  // Returns true if the endpoint can carry the default route of `family`, or else of any family.
  bool leads_out(const manager::Endpoint& endpoint, std::optional<Family> family) const;
  bool needs_gwbridge(const manager::Endpoint& endpoint) const;
  bool needs_gwbridge(const NamespaceRef& space) const;
  void restore_plugin_egress(const EndpointRecords& attachments);
  // The last step of plumb() for a plugin: the default route and the published ports.
  void connect_externally(const Attachment& record, PlumbedInterface link,
                          const Done<PlumbedInterface>& done);
  void add_answer(const EndpointId& id, bool gateway, vxlan::DesiredEndpoint& wanted) const;
  void tell_ways_out(const std::string& key);

  const EndpointTable::Endpoints& locals() const {
    return ports_.sandboxes.table().all(Scope::kLocal);
  }
  EndpointTable::List locals_in(const std::string& key) const {
    return ports_.sandboxes.table().in_namespace(key, Scope::kLocal);
  }

  std::vector<LocalPool> all_pools() const;
  // Returns the address for a port that names none.
  Ip publishes_at(const manager::Network& network) const;
  Gwbridge::Home gwbridge_home();
  SwarmNetworks::Home swarm_home();
  HostState desired() const;
  void note_networks();
  // Recomputes the desired kernel state of the local endpoints in a namespace.
  void update_wanted(const NamespaceRef& space);
  // Returns the endpoint that carries the default route of `family`, or null if none can.
  const SandboxEndpoint* way_out(const EndpointTable::List& endpoints,
                                 std::optional<Family> family = {}) const;
  // `here`: all endpoints of its namespace.
  HostEndpoint wanted_of(const SandboxEndpoint& local, const EndpointTable::List& here) const;
  void refresh_kernel(std::function<void(const HostPass&)> done);
  void add_dns_records(const Attachment& record);
  void save_networks(std::function<void(Status)> done);
  template <typename Id>
  Id draw_id() {
    std::array<uint8_t, 16> random;
    ports_.rng.fill(random);
    return Id::from_random(random);
  }

  LocalPorts ports_;
  LocalSettings settings_;
  bool direct_routing_ = false;
  Lifetime lifetime_;
  bool stopping_ = false;
  std::unique_ptr<Book> book_;
  Prefix pool_v6_;
  NetworkId default_bridge_;                           // not in the book while there is none
  std::optional<manager::NetworkSpec> wanted_bridge_;  // as the settings were at the start
  std::string bridge_problem_;                         // why it is not so; empty: it is
  // Endpoints that the kernel should have on it.
  size_t on_default_bridge_ = 0;
  bool bridge_lingers_ = false;          // It was needed less than Gwbridge::kLinger ago.
  Instant bridge_check_due_{INT64_MIN};  // of keep_default_bridge()
  const std::unique_ptr<Timer> linger_timer_ = ports_.make_timer();
  // The desired kernel state of each plumbed endpoint.
  std::map<EndpointId, std::shared_ptr<const HostEndpoint>> wanted_;
  std::shared_ptr<const HostNetworks> wanted_networks_ = std::make_shared<const HostNetworks>();
  std::unique_ptr<plugin::Plugins> plugins_;
  WorkloadPolicies policies_;
  Gwbridge gwbridge_;
  SwarmNetworks swarm_networks_;
  Unanswered unanswered_;  // creates and removals of networks
  std::vector<std::string> problems_;
  std::function<void()> on_ranges_;
  std::set<EndpointId> parked_;  // These leases of the book have no interface.
  std::set<Ip> fixed_;
  bool fixed_unknown_ = true;
};

}  // namespace shoal::worker

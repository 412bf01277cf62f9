// LocalNetworks: the networks that this host has for itself, with or without a cluster: created,
// removed, attached to and detached from. What Worker is for overlays, without managers.
//
// An attach is: check the namespace - lease from the book - take the host's ports - write the
// intent down - DNS in the namespace - kernel pass - write the attachment down - answer. What fails
// undoes what went before. A network is on disk before its bridge is made, and its bridge is there
// before it is answered. After a crash an intent is undone; an attachment and a network are
// restored. An attach whose name is still that of an endpoint that is over waits till it is free.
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

#include "base/runtime/serial.h"
#include "base/runtime/unanswered.h"
#include "worker/host/local/book.h"
#include "worker/host/local/gwbridge.h"
#include "worker/host/local/ports.h"
#include "worker/host/local/predefined.h"
#include "worker/host/plugins/plugins.h"
#include "worker/sandbox/attach_request.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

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
};

class LocalNetworks {
 public:
  // As of a host's overlays: some tens of networks of 1,023 ports.
  static constexpr size_t kMostEndpoints = kMaxAttachments;
  // An attach waits this long for an endpoint of the same name that is over and leaves: what that
  // takes is a pass of the kernel.
  static constexpr Duration kNamePatience = std::chrono::seconds(10);

  explicit LocalNetworks(LocalPorts ports);
  ~LocalNetworks();

  // Before start(), and at any time after it.
  void configure(LocalSettings settings);
  // Before start(): else there are none. `ledger`: what was saved last.
  void use_plugins(plugin::Plugins::Ports ports, plugin::Ledger ledger);
  // Of namespaces on overlays.
  Gwbridge& gwbridge() { return gwbridge_; }
  // Goes on from what is on disk. kDataLoss when it cannot be: the daemon must not run on it.
  // `routes`: of this host, which the default bridge keeps off. One that cannot be as configured
  // is among problems().
  Status start(const LocalRecords& records, const LocalAttachments& attachments,
               const std::vector<Prefix>& routes = {});
  // Answers what is in flight: kUnavailable where nothing will be left of it, else
  // kDeadlineExceeded. The kernel stays as it is.
  void stop();

  // Errors as Book::configured's and create's; kAlreadyExists also for the name of a network of the
  // cluster or of an interface that is the host's.
  void create(manager::NetworkSpec spec, std::function<void(Result<manager::Network>)> done);
  // `network`: name, id, or unique prefix of an id. kConflict while it has endpoints.
  void remove(const std::string& network, std::function<void(Result<NetworkId>)> done);
  void attach(AttachRequest request, std::function<void(Result<Attached>)> done);
  // `endpoint`: name, id or prefix of an id; `network` may be empty when that is unique.
  void detach(const std::string& network, const std::string& endpoint,
              std::function<void(Status)> done);
  // From the plane.
  void on_endpoint_gone(const EndpointId& id, const std::string& reason);
  // Nothing of it is left: it need not be remembered.
  void on_endpoint_departed(const EndpointId& id);
  void on_kernel_problems(std::vector<std::string> problems) { problems_ = std::move(problems); }

  const Book& book() const { return *book_; }
  // The one endpoint, attached here, that is meant. kNotFound, kInvalidArgument (ambiguous).
  Result<manager::Endpoint> find_endpoint(const std::string& network,
                                          const std::string& endpoint) const;
  // Attached endpoints, of one network or (empty) of all; not the gwbridge's.
  std::vector<manager::Endpoint> endpoints(const NetworkId& network) const;
  std::vector<manager::Endpoint> legs() const { return gwbridge_.endpoints(); }
  std::vector<Attachment> attachments() const;  // of all
  std::vector<std::string> problems() const;
  // Sentences for a person: what the network does here, and what it lacks.
  std::vector<std::string> explain(const manager::Network& network) const;
  WallTime now() const { return ports_.clock.wall(); }

 private:
  struct Local {
    Attachment record;
    // What the kernel should hold of it; null: nothing (yet, or any more).
    std::shared_ptr<const HostEndpoint> wanted;
    bool leaving = false;
  };
  struct AttachOp;

  // Networks that every host has (local_predefined.cc).
  Status predefine(const LocalRecords& records, const LocalAttachments& attachments,
                   const std::vector<Prefix>& routes);
  bool renew_default_bridge(std::vector<Prefix> avoid);
  void review_default_bridge(std::function<void()> done);
  void prepare_network(const NetworkId& network, std::function<void()> done);
  Status may_join(const manager::Network& network, const NamespaceRef& space) const;
  void check_space(const AttachRequest& request, const std::string& ifname,
                   std::function<void(Result<NamespaceRef>)> done);
  bool is_made(const manager::Network& network) const;
  bool is_lone(const NetworkId& network) const {
    return book_->network(network)->spec.name == kNoNetwork;
  }

  void take_ports_again(std::function<void()> done);
  void create_whole(const NetworkId& id, manager::NetworkSpec spec,
                    std::function<void(Result<manager::Network>)> done);
  void create_at(const NetworkId& id, const manager::NetworkSpec& spec,
                 const std::vector<Prefix>& routes,
                 std::function<void(Result<manager::Network>)> done);
  void create_made(const manager::Network& network, const HostPass& pass,
                   std::function<void(Result<manager::Network>)> done);

  void attach_begin(const std::shared_ptr<AttachOp>& op);
  void attach_after(const std::shared_ptr<AttachOp>& op);
  void attach_when_free(const std::shared_ptr<AttachOp>& op, const EndpointId& holder);
  void attach_prepare(const std::shared_ptr<AttachOp>& op);
  void attach_lease(const std::shared_ptr<AttachOp>& op);
  void attach_publish(const std::shared_ptr<AttachOp>& op, manager::Endpoint endpoint);
  void attach_record(const std::shared_ptr<AttachOp>& op, manager::Endpoint endpoint);
  void attach_plumb(const std::shared_ptr<AttachOp>& op);
  void attach_plumbed(const std::shared_ptr<AttachOp>& op, const HostPass& pass);
  void attach_undo(const std::shared_ptr<AttachOp>& op, Error error);
  void attach_answer(const std::shared_ptr<AttachOp>& op, Result<Attached> answer);
  // Ends one that has nothing in the kernel yet.
  void attach_refuse(const std::shared_ptr<AttachOp>& op, const Error& error);

  // What networks of plugins need besides (local_plugins.cc).
  static plugin::Plugins::Ports no_plugins(std::function<void(std::function<void()>)> post);
  Status restore(const manager::Endpoint& endpoint);
  void start_plugins();
  void create_with_plugins(const NetworkId& id, const manager::NetworkSpec& spec,
                           const std::function<void(Result<manager::Network>)>& done);
  // What its options and ports say, as the network's driver reads them.
  static Status read_request(const manager::Network& network, AttachRequest& request);
  void attach_join(const std::shared_ptr<AttachOp>& op);
  bool leads_out(const Local& local) const;
  void add_answer(const EndpointId& id, bool gateway, vxlan::DesiredEndpoint& wanted) const;
  void tell_ways_out(const std::string& key);

  // Removes the endpoint from this host; `done` once kernel and disk know.
  void take_down(const EndpointId& id, std::function<void()> done);

  // The attached endpoint of that namespace on that network; null when there is none. Of "host",
  // which many share, the one of that name.
  const Local* find_in(const NamespaceRef& space, const NetworkId& network,
                       const std::string& name) const;

  std::vector<LocalPool> all_pools() const;
  Gwbridge::Home gwbridge_home();
  HostState desired() const;
  void note_networks();
  // The namespace's resolver and default route, after an endpoint came or went; what its endpoints
  // should be follows.
  Status sync_space(const NamespaceRef& space);
  void update_wanted(const NamespaceRef& space);
  // Of those on networks that lead out the one of the highest gateway priority, the first of
  // equals; null when there is none. `family`: of those that have it.
  const Local* way_out(const std::vector<EndpointId>& endpoints,
                       std::optional<Family> family = {}) const;
  // `here`: all endpoints of its namespace.
  std::shared_ptr<const HostEndpoint> wanted_of(const Local& local,
                                                const std::vector<EndpointId>& here) const;
  void enter_space(const Local& local);
  void leave_space(const Local& local);
  Local& add_local(Attachment record);
  void erase_local(const EndpointId& id);
  void refresh_kernel(std::function<void(const HostPass&)> done);
  void announce(const Local& local);
  void save_networks(std::function<void(Status)> done);
  template <typename Id>
  Id draw_id() {
    std::array<uint8_t, 16> random;
    ports_.rng.fill(random);
    return Id::from_random(random);
  }

  // A callback that does nothing once this is gone.
  template <typename F>
  auto guarded(F callback) {
    return [alive = std::weak_ptr<int>(alive_), callback = std::move(callback)](auto&&... args) {
      if (!alive.expired()) callback(std::forward<decltype(args)>(args)...);
    };
  }

  LocalPorts ports_;
  LocalSettings settings_;
  bool direct_routing_ = false;
  std::shared_ptr<int> alive_ = std::make_shared<int>(0);
  bool stopping_ = false;
  std::unique_ptr<Book> book_;
  Prefix pool_v6_;
  NetworkId default_bridge_;                           // not in the book while there is none
  std::optional<manager::NetworkSpec> wanted_bridge_;  // as the settings were at the start
  std::string bridge_problem_;                         // why it is not so; empty: it is
  // Endpoints that the kernel should have on it: without one it is not made.
  size_t on_default_bridge_ = 0;
  std::map<EndpointId, Local> locals_;
  std::multimap<std::string, EndpointId> names_;  // of locals_
  // By namespace those that the kernel should hold, in the order of their attachment.
  std::map<std::string, std::vector<EndpointId>> spaces_;
  std::shared_ptr<const HostNetworks> wanted_networks_ = std::make_shared<const HostNetworks>();
  // Taken down here, and something of them may be left; on disk as intents till then.
  std::map<EndpointId, Attachment> departed_;
  std::unique_ptr<plugin::Plugins> plugins_;
  Serial serial_;
  Sandboxes sandboxes_;
  Gwbridge gwbridge_;
  std::set<std::shared_ptr<AttachOp>> attaching_;
  Unanswered unanswered_;  // all others
  std::vector<std::string> problems_;
};

}  // namespace shoal::worker

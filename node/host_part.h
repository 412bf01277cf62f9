// HostPart: what this daemon does for its host alone, with or without a cluster: the host's own
// networks, their plane, and the resolver of every namespace, overlays' too.
//
// Thread rule: start() and the destructor block and are not called on the strand; the rest is on
// the strand. The kernel keeps what it has when this goes.
#pragma once

#include <memory>

#include "diagnose/observe/parts.h"
#include "node/config/config.h"
#include "node/host/interim_beacons.h"
#include "node/paths.h"
#include "worker/assembly/adapters.h"
#include "worker/assembly/inherited_names_expiry.h"
#include "worker/dataplane/client/supervisor.h"
#include "worker/host/local/adapters.h"
#include "worker/host/local/local_networks.h"
#include "worker/host/local/plugin_shell.h"
#include "worker/kernel/port_filter.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::node {

class HostPart final : public diagnose::ObservedHost {
 public:
  // What the cluster knows, while this node is in one; null when it is not. Asked on the strand.
  using CatalogueView = std::function<const worker::Catalogue*()>;

  static Result<std::unique_ptr<HostPart>> start(const Paths& paths, const Config& config,
                                                 Strand& strand, Clock& clock, Rng& rng,
                                                 CatalogueView catalogue);
  ~HostPart() override;
  HostPart(const HostPart&) = delete;
  HostPart& operator=(const HostPart&) = delete;

  // What may change while it runs: upstreams, and what new networks get.
  void configure(const Config& config);

  // Takes away what led namespaces out of overlays: this host is in no cluster any more. Blocks,
  // not on the strand.
  void close_gwbridge();

  // From any thread.
  worker::dataplane::Supervisor& process() { return *process_; }
  worker::LocalNetworks& networks() override { return *networks_; }
  worker::Sandboxes& sandboxes() override { return *sandboxes_; }
  // Calls `done`, on any thread, once the names' files are as the resolvers were told to be.
  void after_name_files(std::function<void()> done) { name_files_->after(std::move(done)); }
  // The daemon ends, and workloads go on with their files and their resolvers.
  void keep_names() {
    name_files_->keep();
    dns_->freeze();
  }
  // The daemon has restored all its endpoints. The names of an earlier daemon then expire.
  void finish_restoring(worker::InheritedNamesExpiry::WorkerView worker);
  worker::dns::DnsCounters dns_counters() const override { return dns_->counters(); }
  void list_failing_names(std::function<void(Result<worker::dns::FailingNames>)> done) override {
    dns_->list_failing_names(std::move(done));
  }
  const std::vector<ZonedIp>& configured_upstreams() const override {
    return configured_upstreams_;
  }
  const worker::NameDefaults& name_defaults() const { return name_defaults_; }
  // Whether the configuration says where "host-gateway" is.
  bool host_gateway_known() const { return host_gateway_known_; }
  // Whether a network of this host needs the namespace's resolver. From any thread.
  bool dns_needed(const worker::NamespaceRef& space) const {
    return sandboxes_->resolvers().serves(worker::Scope::kLocal, space);
  }

 private:
  HostPart(Strand& strand, const Clock& clock, std::string resolv_conf)
      : strand_(strand), clock_(clock), resolv_conf_(std::move(resolv_conf)) {}

  void watch_name_servers();

  Strand& strand_;
  const Clock& clock_;
  const std::string resolv_conf_;
  std::vector<ZonedIp> configured_upstreams_;
  worker::NameDefaults name_defaults_;
  bool host_gateway_known_ = false;
  bool beside_swarm_ = false;                               // as of the start
  std::unique_ptr<worker::dataplane::Supervisor> process_;  // It outlives its clients below.
  std::unique_ptr<InterimBeacons> interim_beacons_;
  std::unique_ptr<Timer> interim_timer_;
  std::unique_ptr<Timer> ranges_timer_;
  std::unique_ptr<worker::NameFileStore> name_files_;
  std::unique_ptr<worker::dataplane::ResolverClient> dns_;
  std::unique_ptr<worker::InheritedNamesExpiry> inherited_names_;
  std::unique_ptr<worker::ResolversAdapter> resolvers_;
  std::unique_ptr<worker::Sandboxes> sandboxes_;
  std::unique_ptr<worker::LocalDirectory> disk_;
  std::shared_ptr<worker::PortFilter> port_filter_;
  std::unique_ptr<worker::HostKernelAdapter> kernel_;
  std::unique_ptr<worker::HostPortsAdapter> host_ports_;
  std::unique_ptr<worker::PluginShell> plugins_;
  std::unique_ptr<worker::LocalNetworks> networks_;
};

}  // namespace shoal::node

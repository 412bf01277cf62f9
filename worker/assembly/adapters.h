// The real ports of a Worker: data plane, DNS server and state directory behind
// worker/overlay/ports.h. Used on the strand only; what blocks or belongs to another thread is
// handed over.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "worker/assembly/shared_dns_rules.h"
#include "worker/dataplane/client/resolver_client.h"
#include "worker/kernel/namespace_check.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/overlay/ports.h"
#include "worker/sandbox/endpoint_directory.h"
#include "worker/sandbox/naming/name_file_store.h"
#include "worker/service/balance/balancer.h"
#include "worker/session/wire.h"

namespace shoal::worker {

class KernelAdapter final : public Kernel {
 public:
  KernelAdapter(std::unique_ptr<DataPlane> data_plane, Strand& strand)
      : data_plane_(std::move(data_plane)), strand_(strand) {}

  void set_state(WorkerState state, std::function<void(PassResult)> done) override;
  void check_namespace(NamespaceRef ref, std::string ifname,
                       std::function<void(Result<NamespaceRef>)> done) override;
  void remove_all(std::function<void(Status)> done) override;

 private:
  std::unique_ptr<DataPlane> data_plane_;
  Strand& strand_;
};

class BalanceAdapter final : public Balance {
 public:
  BalanceAdapter(std::unique_ptr<Balancer> balancer, Strand& strand)
      : balancer_(std::move(balancer)), strand_(strand) {}

  void lead(const NamespaceRef& space, std::vector<NetworkId> networks,
            std::function<void(Status)> done) override;
  void change(std::vector<VipChange> changes, std::function<void()> done) override;
  void reset_flows(LostBackends lost) override { balancer_->reset_flows(std::move(lost)); }

 private:
  std::unique_ptr<Balancer> balancer_;
  Strand& strand_;
};

class ResolversAdapter final : public Resolvers {
 public:
  ResolversAdapter(dataplane::ResolverClient& server, NameFileStore& files, Strand& strand)
      : server_(server), files_(files), strand_(strand) {}

  Result<uint16_t> serve(const std::string& sandbox, const NamespaceRef& space,
                         std::vector<NetworkId> networks, bool may_forward) override;
  Result<uint16_t> serve_shared(const std::string& sandbox, const NamespaceRef& space,
                                std::vector<NetworkId> networks) override;
  void when_redirected(std::function<void()> done) override;
  Status update(const std::string& sandbox, std::vector<NetworkId> networks,
                bool may_forward) override;
  Status configure(const std::string& sandbox, SpaceNames names) override;
  // For namespaces configured from then on.
  void set_defaults(NameDefaults defaults) { defaults_ = std::move(defaults); }
  void stop(const std::string& sandbox) override;
  dns::NameTable& names() override { return server_.names(); }
  std::string client_records(const NetworkId& network) override {
    return server_.client_records(network);
  }

 private:
  dataplane::ResolverClient& server_;
  NameFileStore& files_;
  Strand& strand_;
  NameDefaults defaults_;
  // By sandbox, without the shared ones. Each stays open until its files are removed. They are
  // named by its inode number, which the kernel would otherwise give to the next namespace.
  std::map<std::string, OpenedNamespace> spaces_;
  std::unique_ptr<SharedDnsRules> shared_rules_;  // started for the first shared resolver
};

// The overlay driver's part of the state directory: the endpoint records, the gossip epoch, and
// "cluster.cache" with its log.
class StateDirectory final : public Disk {
 public:
  struct Loaded {
    OverlayRecords state;
    std::optional<CachedCluster> cluster;
  };

  StateDirectory(std::string directory, Strand& strand);

  // Blocking. Absent files are an empty state; damaged ones kDataLoss.
  static Result<Loaded> load(const std::string& directory);
  static void remove(const std::string& directory);

  void save_endpoint(Attachment attachment, std::function<void(Status)> done) override {
    endpoints_.save_endpoint(std::move(attachment), std::move(done));
  }
  void forget_endpoint(const EndpointId& id, std::function<void(Status)> done) override {
    endpoints_.forget_endpoint(id, std::move(done));
  }
  void save_epoch(uint64_t epoch, std::function<void(Status)> done) override;
  void save_cluster(ClusterInfo cluster, Catalogue::Content content,
                    std::function<void(Status)> done) override;
  void log_cluster_changes(CacheChanges changes, std::function<void(Status)> done) override;

 private:
  void write_cache(std::function<Status()> write, std::function<void(Status)> done);

  const std::string directory_;
  Strand& strand_;
  // Only cache_thread_ uses these two.
  bool log_is_whole_ = false;  // The cache's log can be continued.
  bool log_is_new_ = false;    // Its name does not outlive the power yet.
  // Beside the other: an attach waits for the attachments, not for the cache.
  WorkThread cache_thread_;
  EndpointDirectory endpoints_;  // last: they are joined first
};

}  // namespace shoal::worker

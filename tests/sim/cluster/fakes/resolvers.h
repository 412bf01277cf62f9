// FakeResolvers stands for ResolverClient. It copies the daemon's names to the data plane process,
// and inherits the names that an earlier daemon left there.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/engine/process.h"
#include "tests/sim/cluster/fakes/data_plane_tables.h"
#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "worker/dns/names/inherited_names.h"
#include "worker/sandbox/resolvers.h"

namespace shoal::cluster_sim {

class FakeResolvers final : public worker::Resolvers {
 public:
  FakeResolvers(const KernelTables& kernel, DataPlaneTables& tables, Process& process);
  ~FakeResolvers() override { tables_.on_names_lost = nullptr; }
  FakeResolvers(const FakeResolvers&) = delete;
  FakeResolvers& operator=(const FakeResolvers&) = delete;

  // These two are as in ResolverClient.
  void finish_restoring() { tables_.views = views_; }
  void drop_inherited_names(const std::set<NodeId>& awaited);

  Result<uint16_t> serve(const std::string& sandbox, const worker::NamespaceRef& space,
                         std::vector<NetworkId> networks, bool may_forward) override;
  Result<uint16_t> serve_shared(const std::string& sandbox, const worker::NamespaceRef& space,
                                std::vector<NetworkId> networks) override {
    return serve(sandbox, space, std::move(networks), true);
  }
  void when_redirected(Job done) override { process_.post(std::move(done)); }
  Status update(const std::string& sandbox, std::vector<NetworkId> networks,
                bool may_forward) override;
  Status configure(const std::string& sandbox, worker::SpaceNames names) override;
  void stop(const std::string& sandbox) override;
  worker::dns::NameTable& names() override { return names_; }

 private:
  void send(std::vector<worker::dns::NameChange> changes);
  void send_view(const std::string& sandbox);
  void start_over();

  const KernelTables& kernel_;
  DataPlaneTables& tables_;
  Process& process_;
  worker::dns::NameTable names_;
  worker::dns::InheritedNames inherited_;
  std::map<std::string, worker::dns::View> views_;
};

}  // namespace shoal::cluster_sim

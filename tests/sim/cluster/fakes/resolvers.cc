#include "tests/sim/cluster/fakes/resolvers.h"

#include <utility>

namespace shoal::cluster_sim {

using worker::dns::NameChange;

FakeResolvers::FakeResolvers(const KernelTables& kernel, DataPlaneTables& tables, Process& process)
    : kernel_(kernel), tables_(tables), process_(process) {
  if (tables_.views.empty()) tables_.names = worker::dns::NameTable();
  inherited_ = worker::dns::InheritedNames(tables_.names.contents());
  tables_.lost = false;
  tables_.on_names_lost = [this] { process_.post([this] { start_over(); }); };
  names_.observe([this](NameChange change) {
    std::vector<NameChange> changes;
    inherited_.follow(change, changes);
    changes.push_back(std::move(change));
    send(std::move(changes));
  });
}

// The destructors of a killed daemon still run, but must leave no trace.
void FakeResolvers::send(std::vector<NameChange> changes) {
  if (!process_.alive()) return;
  for (NameChange& change : changes) tables_.names.apply(std::move(change));
}

void FakeResolvers::send_view(const std::string& sandbox) {
  if (!process_.alive()) return;
  tables_.views.erase(sandbox);
  if (const auto view = views_.find(sandbox); view != views_.end()) tables_.views.insert(*view);
}

void FakeResolvers::start_over() {
  tables_.names = worker::dns::NameTable();
  send(inherited_.contents());
  send(names_.contents());
  tables_.views = views_;
  tables_.lost = false;
}

void FakeResolvers::drop_inherited_names(const std::set<NodeId>& awaited) {
  send(inherited_.take_removals(awaited));
}

Result<uint16_t> FakeResolvers::serve(const std::string& sandbox, const worker::NamespaceRef& space,
                                      std::vector<NetworkId> networks, bool may_forward) {
  constexpr uint16_t kResolverPort = 40053;
  if (!kernel_.has_namespace(space)) return not_found("no such namespace: " + space.path);
  if (!views_.try_emplace(sandbox).second) {
    return already_exists("sandbox " + sandbox + " already has a DNS resolver");
  }
  SHOAL_TRY(update(sandbox, std::move(networks), may_forward));
  return kResolverPort;
}

Status FakeResolvers::update(const std::string& sandbox, std::vector<NetworkId> networks,
                             bool may_forward) {
  worker::dns::View& view = views_.at(sandbox);
  view.networks = std::move(networks);
  view.may_forward = may_forward;
  send_view(sandbox);
  return ok_status();
}

Status FakeResolvers::configure(const std::string& sandbox, worker::SpaceNames names) {
  views_.at(sandbox).settings = std::move(names.resolver);
  send_view(sandbox);
  return ok_status();
}

void FakeResolvers::stop(const std::string& sandbox) {
  views_.erase(sandbox);
  send_view(sandbox);
}

}  // namespace shoal::cluster_sim

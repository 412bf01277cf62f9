#include "tests/sim/cluster/fakes/data_plane_tables.h"

#include <utility>

#include "worker/sandbox/endpoint_table.h"

namespace shoal::cluster_sim {

std::vector<Ip> DataPlaneTables::resolve(const worker::NamespaceRef& space,
                                         std::string_view name) const {
  const auto view = views.find(worker::space_key(space));
  const auto question = worker::dns::Name::from_text(name);
  if (view == views.end() || !question) return {};
  worker::dns::Answer answer;
  names.lookup(view->second.networks, *question, true, false, 0, answer,
               view->second.settings.project);
  return std::move(answer.addresses);
}

void DataPlaneTables::lose() {
  names = worker::dns::NameTable();
  views.clear();
  tunnel_peers.clear();
  lost = true;
  if (on_names_lost) on_names_lost();
  if (on_tunnel_lost) on_tunnel_lost();
}

}  // namespace shoal::cluster_sim

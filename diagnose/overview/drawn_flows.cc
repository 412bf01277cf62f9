#include "diagnose/overview/drawn_flows.h"

#include <algorithm>

#include "api/view/flow_view.h"
#include "diagnose/verdict/flows/flow_book.h"
#include "model/policy/rules.h"

namespace shoal::diagnose {

bool uses_policy(const OverviewFacts& facts) {
  const auto is_labelled = [](const control::ServiceState& each) {
    const auto& labels = each.service().spec().labels();
    return labels.contains(policy::kInLabel) || labels.contains(policy::kOutLabel) ||
           labels.contains(policy::kPublishedLabel) || labels.contains(policy::kModeLabel);
  };
  return std::ranges::any_of(facts.services.services(), is_labelled) ||
         std::ranges::any_of(facts.endpoints.endpoints(), [](const common::Endpoint& each) {
           return each.spec().policy().ByteSizeLong() != 0;
         });
}

std::vector<diagnose::GetOverviewResponse::Flow> drawn_flows(const OverviewFacts& facts) {
  std::map<std::string, std::string> ids;  // by name
  for (const control::ServiceState& each : facts.services.services()) {
    ids[each.service().spec().name()] = each.service().id();
  }
  const auto id_of = [&](const agent::FlowPeer& peer) {
    return peer.kind() == agent::FlowPeer::SERVICE ? ids[peer.name()] : std::string();
  };
  auto sorted = facts.flows.flows();
  flows::keep_most_relevant(sorted, static_cast<size_t>(sorted.size()));
  std::vector<diagnose::GetOverviewResponse::Flow> out;
  for (const agent::Flow& flow : sorted) {
    auto& drawn = out.emplace_back();
    drawn.set_client(cli::flow_peer_text(flow.client()));
    drawn.set_server(cli::flow_peer_text(flow.server()));
    drawn.set_client_id(id_of(flow.client()));
    drawn.set_server_id(id_of(flow.server()));
    drawn.set_port(cli::flow_port_text(flow));
    drawn.set_direction(cli::flow_direction_text(flow.direction()));
    drawn.set_verdict(cli::flow_verdict_text(flow.verdict()));
    drawn.set_count(flow.count());
    drawn.set_last(flow.last());
  }
  return out;
}

}  // namespace shoal::diagnose

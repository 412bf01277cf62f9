#include "diagnose/why/probe_window.h"

#include <algorithm>
#include <random>

namespace shoal::diagnose::why {

bool knows_policy(const Directory& directory) {
  return directory.catalog().uses_policy() ||
         std::ranges::any_of(directory.endpoints(), [](const common::Endpoint& each) {
           return each.spec().policy().ByteSizeLong() != 0;
         });
}

ProbeWindow::ProbeWindow(const Directory& directory, std::set<std::string> node_ids,
                         agent::IgnoreProbesRequest probes)
    : directory_(directory), node_ids_(std::move(node_ids)), probes_(std::move(probes)) {
  // The window also ends by itself, in case this node fails.
  constexpr uint32_t kWindowMs = 10'000;
  std::random_device random;
  probes_.set_id(uint64_t{random()} << 32U | random());
  send(kWindowMs);
}

ProbeWindow::~ProbeWindow() { send(0); }

void ProbeWindow::send(uint32_t duration_ms) {
  probes_.set_duration_ms(duration_ms);
  std::map<std::string, api::Pending<agent::IgnoreProbesResponse>> answers;
  for (const std::string& id : node_ids_) {
    answers.emplace(id, directory_.ask(id, rpc::kIgnoreProbes, probes_, kReadTimeout));
  }
  // A node that does not answer is not waited for again.
  for (auto& [id, answer] : answers) {
    if (!answer.get()) node_ids_.erase(id);
  }
}

void add_node_addresses(const Directory& directory, const std::string& node_id,
                        agent::IgnoreProbesRequest& probes) {
  const Catalog::Node* const node = directory.node(node_id);
  if (node == nullptr) return;
  probes.add_addresses(node->address());
  probes.add_addresses(node->data_path_address());
}

}  // namespace shoal::diagnose::why

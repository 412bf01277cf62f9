#include "cli/deploy/plan/addresses.h"

#include <algorithm>

#include "base/types/format.h"
#include "model/services.h"
#include "model/settings/message_labels.h"
#include "model/settings/service_ports.h"

namespace shoal::cli::deploy {
namespace {

constexpr size_t kMaxAddresses = 8;

std::string scheme_of(const Value& source, const services::Port& port) {
  for (const Value& item : items_at(source, "ports")) {
    const std::string given = text_at(item, "app_protocol");
    if (number_at(item, "target") == port.target() && !given.empty()) return given + "://";
  }
  if (port.protocol() != services::TCP)
    return settings::protocol_text(port.protocol()) + std::string("://");
  if (port.target() == 443 || port.target() == 8443) return "https://";
  const std::set<uint32_t> usual_http = {80, 3000, 5000, 8000, 8080};
  return usual_http.contains(port.target()) ? "http://" : "";
}

// Gossip uses the address that the node advertises.
std::string host_of(const Facts& facts, const std::string& id, const std::optional<Ip>& bound) {
  const manager::Node* const node = facts.node(id);
  std::optional<Ip> address = bound;
  if (!address && node != nullptr && node->addresses.gossip) address = node->addresses.gossip->ip;
  if (!address) return facts.hostname(id);
  return address->is_v6() ? "[" + address->str() + "]" : address->str();
}

std::string mesh_note(const Facts& facts, const std::set<std::string>& without) {
  if (without.empty()) return facts.nodes.size() > 1 ? " (on every node)" : "";
  std::set<std::string> hosts;
  for (const std::string& id : without) hosts.insert(facts.hostname(id));
  return " (not on " + shortened({hosts.begin(), hosts.end()}) + ")";
}

}  // namespace

std::vector<std::string> addresses_of(const Project& project, const Service& service,
                                      const Observation& seen, const Facts& facts,
                                      const NodeAnswers& answers) {
  const manager::ServiceLabels labels = settings::service_labels_of(seen.state.service().spec());
  std::vector<std::string> lines;
  const auto add = [&](const services::Port& port, const std::string& node,
                       const std::string& note) {
    const Result<Ip> label =
        Ip::parse(entry_at(service.spec, "Labels", bind_label(port.published())));
    std::optional<Ip> bound;
    if (label && !label->is_unspecified()) bound = *label;
    const bool floats = !bound && port.mode() == services::INGRESS && !labels.floating.empty();
    const std::string line =
        format("{}{}:{}{}", scheme_of(project.entry("services", service.key), port),
               host_of(facts, node, floats ? labels.floating.front() : bound), port.published(),
               floats ? "" : note);
    if (std::ranges::count(lines, line) == 0 && lines.size() <= kMaxAddresses)
      lines.push_back(line);
  };
  for (const services::Port& port : seen.state.service().ports()) {
    if (port.mode() != services::INGRESS || lines.size() > kMaxAddresses) continue;
    const std::set<std::string> without =
        nodes_without_port(answers, service.key, port.published());
    std::string shown = facts.self;
    for (const manager::Node& node : facts.nodes) {
      if (without.contains(shown)) shown = node.id.str();
    }
    add(port, shown, seen.state.running() == 0 ? " (no task runs)" : mesh_note(facts, without));
  }
  for (const control::ListedTask& task : seen.tasks) {
    if (task.task().status().state() != static_cast<uint32_t>(manager::TaskState::kRunning))
      continue;
    for (const services::Port& port : task.ports()) {
      add(port, task.task().node_id(), " (on " + task.node() + ")");
    }
  }
  if (lines.size() > kMaxAddresses) lines.back() = "and more: see `shoal service ls`";
  return lines;
}

}  // namespace shoal::cli::deploy

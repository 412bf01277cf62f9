#include "diagnose/verdict/trace/published_ports.h"

#include <algorithm>
#include <map>

namespace shoal::diagnose {
namespace {

using ContainerPort = PublishingContainer::Port;

constexpr Duration kTimeToListen = std::chrono::seconds(30);
constexpr size_t kMaxDeadPorts = 4;

// Returns the finding of `why` about the port, if no socket receives its packets.
std::optional<Finding> missing_listener(const std::string& workload, const ContainerPort& port,
                                        std::span<const agent::ListeningSocket> sockets) {
  std::vector<Ip> addresses = port.addresses;
  if (addresses.empty()) {
    addresses.push_back(Ip::v4(0U));
    for (const agent::ListeningSocket& socket : sockets) {
      if (socket.port() != port.target) continue;
      const Result<Ip> bound = Ip::parse(socket.address());
      if (bound && !bound->is_loopback() && std::ranges::count(port.bypassed, *bound) == 0)
        addresses.push_back(*bound);
    }
  }
  std::optional<Finding> first;
  for (const Ip& address : addresses) {
    const Hop hop = judge_listeners(sockets, {address, port.target}, port.udp, workload);
    if (!hop.has_finding() || hop.finding().code() == Code::kAcceptQueueFull) return std::nullopt;
    if (!first) first = hop.finding();
  }
  return first;
}

// The summary names no task, so that doctor merges the findings of all replicas.
Finding dead_port_finding(const PublishingContainer& container, const ContainerPort& port,
                          std::span<const agent::ListeningSocket> sockets, Finding finding) {
  const std::string target = port_text(port.target, port.udp);
  const bool bound = std::ranges::any_of(sockets, [&port](const auto& each) {
    return each.port() == port.target && each.udp() == port.udp;
  });
  const std::string subject = container.service.empty()
                                  ? "Container " + container.name + " on " + container.host
                                  : "Service " + container.service;
  const char* const place =
      finding.code() == Code::kListeningOnLoopback ? "loopback" : "another address";
  finding.set_summary(subject + " publishes port " + std::to_string(port.published) + ", but " +
                      (bound ? "listens on " + target + " only on " + place
                             : "nothing listens on its target " + target) +
                      ".");
  finding.set_evidence(0, "On " + container.host + ", " + finding.evidence(0) + ".");
  finding.add_nodes(container.host);
  const std::string listen = "Make the program listen on 0.0.0.0:" + std::to_string(port.target);
  if (bound) {
    finding.set_remedy(listen + ".");
    return about_service(std::move(finding), container.service,
                         "change that address in `command` or `environment`",
                         listen + ". If no file of its own sets the address, ");
  }
  const std::string start =
      (sockets.empty() ? "Its log may say why no server has started. " : "") + listen + ", or ";
  finding.set_remedy(start + "publish the port on which it listens.");
  return about_service(std::move(finding), container.service,
                       "correct the target " + std::to_string(port.target) + " in `ports`", start);
}

}  // namespace

std::vector<Finding> judge_published_ports(const PublishingContainer& container,
                                           std::span<const agent::ListeningSocket> sockets) {
  std::map<std::pair<bool, int>, const ContainerPort*> targets;
  for (const ContainerPort& port : container.ports)
    targets.try_emplace({port.udp, port.target}, &port);
  // FTP and media servers open the ports of a range on demand. A service lists them one by one.
  const auto is_optional = [&targets](const ContainerPort& port) {
    const auto has = [&](int offset) { return targets.contains({port.udp, port.target + offset}); };
    return port.optional || (has(-1) && (has(-2) || has(1))) || (has(1) && has(2));
  };
  std::vector<std::pair<const ContainerPort*, Finding>> dead;
  for (const auto& [key, port] : targets) {
    if (auto finding = missing_listener(container.name, *port, sockets))
      dead.emplace_back(port, std::move(*finding));
  }
  const bool serves = dead.size() < targets.size();
  std::vector<Finding> out;
  for (auto& [port, finding] : dead) {
    if (out.size() == kMaxDeadPorts || (is_optional(*port) && (serves || !out.empty()))) continue;
    if (serves) finding.set_severity(Finding::WARNING);
    if (container.excused || container.uptime < kTimeToListen) finding.set_severity(Finding::NOTE);
    out.push_back(dead_port_finding(container, *port, sockets, std::move(finding)));
  }
  return out;
}

}  // namespace shoal::diagnose

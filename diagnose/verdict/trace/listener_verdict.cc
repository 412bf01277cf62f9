#include "diagnose/verdict/trace/listener_verdict.h"

#include <algorithm>

#include "base/types/strings.h"

namespace shoal::diagnose {
namespace {

using agent::ListeningSocket;

constexpr size_t kMaxNamedListeners = 12;

Ip listener_address(const ListeningSocket& socket) {
  const Result<Ip> address = Ip::parse(socket.address());
  return address ? *address : Ip();
}

std::string listener_text(const ListeningSocket& socket) {
  return HostPort{listener_address(socket), static_cast<uint16_t>(socket.port())}.str() +
         (socket.udp() ? "/udp" : "/tcp");
}

std::string listeners_text(std::span<const ListeningSocket> sockets) {
  std::vector<std::string> names;
  for (const ListeningSocket& socket : sockets) {
    std::string name = listener_text(socket);
    if (std::ranges::count(names, name) == 0) names.push_back(std::move(name));
    if (names.size() <= kMaxNamedListeners) continue;
    names.back() = "and others";
    break;
  }
  return join(names, ", ");
}

bool receives(const ListeningSocket& socket, const Ip& destination) {
  const Ip bound = listener_address(socket);
  return bound == destination || socket.dual_stack() ||
         (bound.is_unspecified() && bound.family() == destination.family());
}

}  // namespace

diagnose::Hop judge_listeners(std::span<const ListeningSocket> sockets, const HostPort& destination,
                              bool udp, const std::string& workload) {
  const std::string name = quote_input(workload);
  const std::string port = port_text(destination.port, udp);
  std::vector<ListeningSocket> on_port;
  const ListeningSocket* full = nullptr;
  for (const ListeningSocket& socket : sockets) {
    if (socket.port() != destination.port || socket.udp() != udp) continue;
    on_port.push_back(socket);
    if (!receives(socket, destination.ip)) continue;
    // The kernel queues one connection more than the backlog.
    if (socket.queued() <= socket.backlog()) {
      return diagnose::passed_hop("listener", name + " listens on " + listener_text(socket));
    }
    full = &socket;
  }
  const auto failed = [](diagnose::Finding finding) {
    return diagnose::failed_hop("listener", std::move(finding));
  };
  if (full != nullptr) {
    return failed(diagnose::make_finding(
        Code::kAcceptQueueFull,
        {name + " listens on " + port + ", but does not accept its connections",
         "the program is stuck, paused or overloaded: check its logs, and restart it, or scale it "
         "if it keeps no data",
         {std::to_string(full->queued()) + " connections wait on " + listener_text(*full) +
          ", whose backlog is " + std::to_string(full->backlog())}}));
  }
  if (on_port.empty()) {
    return failed(diagnose::make_finding(
        Code::kNothingListening,
        {"nothing listens on " + port + " in " + name,
         sockets.empty()
             ? "check the logs of " + name + ": its server has not started, or has exited"
             : "connect to a port that is open, or configure the program to listen on " + port,
         {sockets.empty() ? name + " has no listening socket"
                          : name + " listens on " + listeners_text(sockets)}}));
  }
  diagnose::FindingText text{
      name + " listens only on " + listeners_text(on_port) + ", not on " + destination.ip.str(),
      "configure the program to listen on " +
          HostPort{Ip::from_number(destination.ip.family(), 0), destination.port}.str(),
      {name + " listens on " + listeners_text(sockets)}};
  const auto on_loopback = [](const ListeningSocket& socket) {
    return listener_address(socket).is_loopback();
  };
  if (!destination.ip.is_loopback() && std::ranges::all_of(on_port, on_loopback)) {
    text.summary = name + " listens only on the loopback address " + listeners_text(on_port) +
                   ", which is not reachable from outside it";
    return failed(diagnose::make_finding(Code::kListeningOnLoopback, std::move(text)));
  }
  return failed(diagnose::make_finding(Code::kNothingListening, std::move(text)));
}

diagnose::Hop ping_ignored(const TraceSubject& subject, const std::string& key) {
  return diagnose::failed_hop(
      "listener", diagnose::make_finding(Code::kNothingListening,
                                         {subject.quoted() + " is configured to ignore ping",
                                          "name a TCP port in the destination to test the path",
                                          {"the sysctl net/" + key + " is 1"}}));
}

}  // namespace shoal::diagnose

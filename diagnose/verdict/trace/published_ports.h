// Finds the published ports of a container on which nothing listens. It does no IO.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "diagnose/verdict/trace/listener_verdict.h"

namespace shoal::diagnose {

struct PublishingContainer {
  struct Port {
    uint16_t published = 0;
    uint16_t target = 0;
    bool udp = false;
    // The addresses to which it is forwarded. Empty means any address except loopback.
    std::vector<Ip> addresses{};
    bool optional = false;       // Only the image has asked for it.
    std::vector<Ip> bypassed{};  // It is known not to be forwarded to these addresses.
  };

  std::string host;
  std::string name;
  std::string service;  // empty for a standalone container
  Duration uptime{};
  // Its health check has yet to pass, or it may forward packets without a socket.
  bool excused = false;
  std::vector<Port> ports;
};

// The findings have the codes of judge_listeners(). They are errors if no port is served, and only
// notes while the program may still be starting.
std::vector<Finding> judge_published_ports(const PublishingContainer& container,
                                           std::span<const agent::ListeningSocket> sockets);

}  // namespace shoal::diagnose

// IngressState: what a host should have for the ports that services publish on every node, as plain
// values; IngressPass: what came of it.
//
// A state is always complete. It shares its unchanged services, and the unchanged parts of its
// lists, with the previous state. Copying and comparing states therefore skips those parts.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/error.h"
#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"
#include "vxlan/filter/ingress_return.h"
#include "worker/service/ingress/shared_by_id.h"
#include "worker/types/state.h"

namespace shoal::worker {

struct IngressPort {
  uint8_t protocol = 0;  // IPPROTO_TCP, _UDP, _SCTP
  uint16_t published = 0;
  uint16_t target = 0;
  bool prefer_local = false;       // to backends of this host alone, where there are any
  std::optional<Ip> address = {};  // of the host; none: all; unspecified: all of its family

  friend auto operator<=>(const IngressPort&, const IngressPort&) = default;
};

struct PublishedService {
  std::string id;
  std::string name;
  std::vector<IngressPort> ports;
  // These three lists are sorted, and hold addresses of both families on the ingress network.
  SharedList<Ip> backends;  // An address is listed as often as its weight says.
  SharedList<Ip> missing;   // These were in use until their nodes became unreachable.
  SharedList<Ip> local;     // These are on this host. It is empty unless a port prefers them.
  bool client_affinity = false;
  std::optional<std::string> allowed{};  // the label shoal.allow.published
  bool audit = false;

  friend bool operator==(const PublishedService&, const PublishedService&) = default;
};
using PublishedServices = SharedById<PublishedService>;

// Who has which address; in order, each once.
using Neighbours = SharedList<std::pair<Ip, Mac>>;

// This node's gate: the host itself on the ingress network, where its lease is attached.
struct OwnGate {
  Mac mac;
  bool tunnel = false;  // carries the network, which bounds the size of super-frames

  friend bool operator==(const OwnGate&, const OwnGate&) = default;
};

// An endpoint of this host on the ingress network that is no gate.
struct IngressTask {
  EndpointId id;
  NamespaceRef space;
  vxlan::ReturnTables tables;

  friend bool operator==(const IngressTask&, const IngressTask&) = default;
};

struct IngressState {
  NetworkId network;  // empty: there is none, and nothing of it is kept
  std::vector<Prefix> subnets;
  std::optional<OwnGate> own_gate;  // without: ports are held, and refused
  Neighbours neighbours;            // endpoints of all nodes on that network that are no gates
  PublishedServices services;
  SharedList<vxlan::IngressGate> gates;  // of all nodes, sorted
  SharedList<IngressTask> tasks;
  // False: this process has just begun and does not know all gates yet. What an earlier one left in
  // tasks' namespaces stays, as answers go by it.
  bool complete = true;
  // Backends whose connections are to be reset (worker/service/balance/departed_backends.h). An
  // address is in every state until a pass has seen it.
  std::set<Ip> lost{};
  // False while the services come from the cache, whose policies may be older than the kernel's.
  bool confirmed = true;
};

struct IngressPass {
  size_t ops = 0;  // changes made to the kernel
  Duration elapsed{};
  std::vector<Error> errors;    // worth trying again soon
  std::vector<Error> problems;  // that only somebody else can solve: a port in use
  bool interrupted = false;     // never: a pass is short

  bool failed() const { return !errors.empty(); }
  std::set<std::string> failures() const;
};

}  // namespace shoal::worker

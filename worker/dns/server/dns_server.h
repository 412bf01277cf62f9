// DnsServer: the resolver at 127.0.0.11 of every attached network namespace.
//
//   namespace of a sandbox            this process                        host namespace
//   client -> 127.0.0.11:53
//     (nft) -> :port  ------------>  Resolver (names, at once)
//                                    Forwarder (cache, hedging)  ------->  upstreams
//   upstreams of its own  <--------  Forwarder of that namespace
//
// One UDP and one TCP socket per sandbox live inside its namespace, on one port that the caller
// redirects port 53 to. They keep the namespace alive, so stop() closes them before it returns.
// The host's upstreams are asked from the namespace of the process, so its loopback resolvers can
// be used; those that an endpoint brings, from inside its namespace: it reaches no more than
// without us. The server needs no privileges, because the caller opens all sockets of sandboxes.
//
// Thread rule: everything here runs on the strand, also the destructor, or while it is not running.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ports/ports.h"
#include "base/runtime/strand.h"
#include "base/types/id.h"
#include "worker/dns/names/name_table.h"
#include "worker/dns/policy/failed_lookups.h"
#include "worker/dns/policy/forwarder.h"
#include "worker/dns/policy/resolver.h"
#include "worker/dns/server/netns_sockets.h"
#include "worker/dns/server/query_handler.h"

namespace shoal::worker::dns {

using SandboxKey = std::string;  // the caller's name of a namespace

struct DnsCounters {
  ResolverCounters resolver;
  ForwarderCounters forwarder;
  ListenerCounters listeners;
};

class DnsServer {
 public:
  // Per sandbox: what a parallel build in a container has been seen to open, doubled.
  static constexpr size_t kMaxTcpConnections = 32;

  // Requests more sockets of a sandbox's namespace for add_sockets(). It must not call the server.
  using WantSockets = std::function<void(const SandboxKey& sandbox, int family, int type)>;

  DnsServer(Strand& strand, const Clock& clock, Rng& rng, WantSockets want_sockets);
  ~DnsServer();
  DnsServer(const DnsServer&) = delete;
  DnsServer& operator=(const DnsServer&) = delete;

  // Answers on `sockets`. `networks` in attach order. `may_forward` is false when all of them are
  // internal: foreign names are then answered SERVFAIL. kAlreadyExists: the sandbox is served.
  Status serve(const SandboxKey& sandbox, ResolverSockets sockets, std::vector<NetworkId> networks,
               bool may_forward);
  // Does the same in a namespace where another runtime has a resolver at 127.0.0.11 port 53. Every
  // name that is not on `networks` is forwarded to that resolver, from the address `source`, and
  // never to the host's upstreams. Do not configure servers for such a sandbox.
  Status serve_shared(const SandboxKey& sandbox, ResolverSockets sockets,
                      std::vector<NetworkId> networks, const Ip& source);
  // Takes results of open_plain_sockets(). They are closed if the sandbox does not need them.
  void add_sockets(const SandboxKey& sandbox, int family, int type, std::vector<Fd> sockets);
  // kNotFound when the sandbox is not served.
  Status update(const SandboxKey& sandbox, std::vector<NetworkId> networks, bool may_forward);
  // What its endpoints want beyond that; nothing until it is said. kNotFound as above.
  Status configure(const SandboxKey& sandbox, SpaceSettings settings);
  // Closes its sockets, before it returns. Unknown sandboxes are ignored.
  void stop(const SandboxKey& sandbox);

  NameTable& names();

  // Uses these upstreams, the best first, and no resolv.conf.
  void set_upstreams(std::vector<UpstreamAddress> upstreams);
  // Takes upstreams from this resolv.conf and follows its changes (looked for at most once a
  // second, when a query is to be forwarded).
  void follow_resolv_conf(std::string path);

  DnsCounters counters() const;
  FailingNames failing_names() const;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace shoal::worker::dns

// SandboxResolvers runs one DNS resolver in each namespace that is on a network with addresses,
// whichever drivers those networks have. It belongs to the strand, except for serves().
//
// If all endpoints of a namespace are handed over, the resolver is shared: it answers Shoal's names
// and forwards the others to the runtime's own resolver (ADR 0018). The DNS server then installs
// the redirection itself. For any other resolver, the drivers redirect to port().
#pragma once

#include <array>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "worker/dns/names/client_zone.h"
#include "worker/dns/names/name_table.h"
#include "worker/sandbox/endpoint_table.h"
#include "worker/sandbox/naming/space_names.h"

namespace shoal::worker {

// The DNS server (worker/dns/server/dns_server.h).
class Resolvers {
 public:
  virtual ~Resolvers() = default;
  virtual Result<uint16_t> serve(const std::string& sandbox, const NamespaceRef& space,
                                 std::vector<NetworkId> networks, bool may_forward) = 0;
  // Starts a shared resolver and redirects queries to it. configure() sets only its project.
  virtual Result<uint16_t> serve_shared(const std::string& sandbox, const NamespaceRef& space,
                                        std::vector<NetworkId> networks) = 0;
  // Calls `done` on the strand, once the kernel and the server's process have followed all earlier
  // calls and changes of names().
  virtual void when_redirected(std::function<void()> done) = 0;
  virtual Status update(const std::string& sandbox, std::vector<NetworkId> networks,
                        bool may_forward) = 0;
  virtual void stop(const std::string& sandbox) = 0;
  virtual dns::NameTable& names() = 0;
  // As dns::client_records(), for all the names that the server answers.
  virtual std::string client_records(const NetworkId& network) {
    return dns::client_records(names(), network);
  }
  // What the endpoints in there want of names, for one that is served.
  virtual Status configure(const std::string& sandbox, SpaceNames names) = 0;
};

class SandboxResolvers {
 public:
  struct Member {
    const SandboxEndpoint* endpoint = nullptr;
    const manager::Network* network = nullptr;  // null until the managers have sent it
  };

  // `server` outlives this object.
  explicit SandboxResolvers(Resolvers& server) : server_(server) {}

  // Starts, reconfigures or stops the resolver of a namespace with these plumbed endpoints.
  // `host` is what "host-gateway" means if none of them is on a bridge. `linked` goes into hosts.
  // Beside internal networks, the ingress network resolves external names only if the workload
  // `has_outgoing_rules`.
  Status sync(const NamespaceRef& space, std::vector<Member> members,
              const std::vector<Ip>& host = {}, std::vector<HostsLine> linked = {},
              bool has_outgoing_rules = false);
  // Returns the port to which the drivers redirect queries: 0 if the namespace has no resolver, or
  // a shared one.
  uint16_t port(const NamespaceRef& space) const;
  // Returns the port of the resolver, shared or not, or 0 if the namespace has none.
  uint16_t listening_port(const NamespaceRef& space) const { return find(space).port; }
  // As Resolvers::when_redirected(). `done` may run after this object is destroyed.
  void when_redirected(std::function<void()> done) const {
    server_.when_redirected(std::move(done));
  }
  // Tells whether a network of this scope needs the resolver. Any thread may call it.
  bool serves(Scope scope, const NamespaceRef& space) const;
  dns::NameTable& names() { return server_.names(); }
  std::string client_records(const NetworkId& network) const {
    return server_.client_records(network);
  }

 private:
  struct Resolver {
    uint16_t port = 0;
    bool shared = false;
    std::array<bool, kScopes> scopes{};
  };

  Resolver find(const NamespaceRef& space) const;

  Resolvers& server_;
  mutable std::mutex mutex_;  // guards resolvers_
  std::map<std::string, Resolver> resolvers_;
};

}  // namespace shoal::worker

// SandboxResolvers runs one DNS resolver in each namespace that is on a network with addresses,
// whichever drivers those networks have. It belongs to the strand, except for serves().
#pragma once

#include <array>
#include <map>
#include <mutex>
#include <string>
#include <vector>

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
  virtual Status update(const std::string& sandbox, std::vector<NetworkId> networks,
                        bool may_forward) = 0;
  virtual void stop(const std::string& sandbox) = 0;
  virtual dns::NameTable& names() = 0;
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
  Status sync(const NamespaceRef& space, std::vector<Member> members);
  // Returns the port of the resolver, or 0 if the namespace has none.
  uint16_t port(const NamespaceRef& space) const;
  // Tells whether a network of this scope needs the resolver. Any thread may call it.
  bool serves(Scope scope, const NamespaceRef& space) const;
  dns::NameTable& names() { return server_.names(); }

 private:
  struct Resolver {
    uint16_t port = 0;
    std::array<bool, kScopes> scopes{};
  };

  Resolvers& server_;
  mutable std::mutex mutex_;  // guards resolvers_
  std::map<std::string, Resolver> resolvers_;
};

}  // namespace shoal::worker

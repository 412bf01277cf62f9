// AddressKeeper gives a worker's session and tunnel the other addresses of managers and peers. It
// resolves the managers' names again and again, and persists the addresses that have worked.
//
// Thread rule: the strand owns it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "node/address/name_cache.h"
#include "node/membership/identity.h"
#include "worker/assembly/worker.h"
#include "worker/session/client.h"
#include "worker/session/known_addresses.h"

namespace shoal::node {

class AddressKeeper {
 public:
  // The references outlive this, except for `identity`.
  AddressKeeper(const Identity& identity, std::string path, worker::SessionClient& session,
                worker::Worker& worker, Strand& strand, const Clock& clock);

  // It also runs once per second.
  void review();

 private:
  std::vector<HostPort> resolve(const std::vector<std::string>& texts);
  void note_peers(std::map<NodeId, HostPort>& peers) const;

  const Family family_;
  const std::vector<std::string> joined_by_;
  const std::string path_;
  worker::SessionClient& session_;
  worker::Worker& worker_;
  const Clock& clock_;
  const std::unique_ptr<Timer> timer_;
  NameCache names_;
  worker::KnownAddresses known_;
};

}  // namespace shoal::node

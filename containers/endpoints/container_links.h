// Docker's legacy links, which exist only on the default bridge.
//
// The linked container must exist when the link is created, and must run when the linking container
// starts. Each start computes the variables of link_variables.h again, because the address may have
// changed. A link may also name an endpoint of `shoal attach`, which has no variables. The resolver
// of the sandbox answers for the alias on every network.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <string>
#include <vector>

#include "containers/network/network_calls.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

class ContainerLinks {
 public:
  ContainerLinks(ContainerTable& table, const NetworkCalls& networks)
      : table_(table), networks_(networks) {}

  // Before a create. Refuses links to unknown containers, and replaces ids with names, which the
  // resolver knows.
  Status resolve(containers::ContainerSpec& spec);
  // With the turn held, before a start. Returns whether the caller must save the record.
  Result<bool> update_variables(const ContainerPtr& of);

 private:
  Result<std::vector<std::string>> link_variables_of(const ContainerPtr& of,
                                                     const std::string& link,
                                                     const std::string& bridge);

  ContainerTable& table_;
  const NetworkCalls& networks_;
};

}  // namespace shoal::worker

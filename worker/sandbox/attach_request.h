// What is asked when a namespace is put on a network, and what is answered: the same for overlays
// and for this host's own networks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/types/time.h"
#include "containers/network/lease_claim.h"
#include "model/objects.h"
#include "worker/sandbox/state/attachments.h"
#include "worker/types/state.h"

namespace shoal::worker {

struct AttachRequest {
  std::string network;  // name, id, or unique prefix of an id
  NamespaceRef space;
  // This host's gate of published ports: `space` is left empty, for it is in the host's own.
  bool gate = false;
  manager::EndpointSpec spec;
  std::string ifname;  // empty: the first free ethN
  // Of a task: the managers made it with the task, lease and all. Empty: one is asked for.
  EndpointId endpoint_id;
  // When the caller stops waiting: it should have been told by then why it is not attached.
  Instant deadline = Instant::max();
  EndpointOwner owner;  // set for a container of another runtime
  // As LocalEndpoint::handed_over. It needs an owner and an overlay, and `space` is left empty.
  bool handed_over = false;
  bool for_task = false;
  std::optional<LeaseClaim> claim{};  // set for a standalone container
  // LeaseKeeper turns the claim into one of these two. A resumed lease also sets `endpoint_id`.
  std::optional<manager::Endpoint> resumed{};
  LeaseTerms terms{};
};

}  // namespace shoal::worker

// Session messages <-> proto/dispatch.proto.
#pragma once

#include "base/types/result.h"
#include "manager/control/returning_endpoints.h"
#include "model/assignment_parts.h"
#include "model/host_claim.h"
#include "model/session_messages.h"
#include "proto/dispatch.pb.h"

namespace shoal::manager::wire {

dispatch::ManagerMessage to_wire(const SessionMessage& message);
dispatch::ManagerMessage to_wire(const Assignments& message);
PartPtr encode_part(const Assignments& lists);

struct Registration {
  NodeDescription description;
  NodeAddresses addresses;
  HostClaim host;
  std::optional<PartOffer> offer;
};
Result<Registration> from_wire(const dispatch::Register& message);
Result<control::PreviousLease> previous_lease_of(const dispatch::AttachEndpointRequest& message);

}  // namespace shoal::manager::wire

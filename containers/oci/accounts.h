// Who a process of a container is: "USER[:GROUP]" by the container's own /etc/passwd and
// /etc/group. Pure.
#pragma once

#include <string_view>

#include "containers/oci/oci_spec.h"

namespace shoal::worker {

// `passwd` and `group`: the files' texts, empty when there are none. Empty `user`: root.
// kInvalidArgument for a name that is in neither.
Result<OciUser> resolve_user(std::string_view user, std::string_view passwd,
                             std::string_view group);

}  // namespace shoal::worker

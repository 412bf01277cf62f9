// The system calls that a container may make: Docker's default set, those of its capabilities, and
// no others. Pure.
#pragma once

#include <boost/json/object.hpp>
#include <string>
#include <vector>

namespace shoal::worker {

// "seccomp" of an OCI runtime specification. `capabilities`: "CAP_SYS_ADMIN" and so on.
boost::json::object seccomp_profile(const std::vector<std::string>& capabilities);

}  // namespace shoal::worker

// The plugin API of netavark, which is Podman's network backend (plugin-API.md in its sources). A
// call is translated into a CNI request, and the CNI result is translated back, so both protocols
// attach a container in the same way. Nothing here does IO.
#pragma once

#include <string>

#include "cni/protocol.h"

namespace shoal::cni {

// Answers `create`: checks a new network of Podman's, and turns off Podman's own IPAM and DNS.
Result<boost::json::object> netavark_network(boost::json::object network);

// Translates the input of `setup` (kAdd) or `teardown` (kDel).
Result<Request> netavark_request(Command command, const std::string& netns,
                                 const boost::json::object& input);

// Translates the result of ADD into the answer to `setup`.
Result<boost::json::object> netavark_status(const boost::json::object& result);

}  // namespace shoal::cni

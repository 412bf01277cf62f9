// What an endpoint asks of its interface: by driver options, under Docker's names, what it is
// called and which of the kernel's settings it has; and its link-local addresses. The same for
// overlays and for networks of one host; a plugin's endpoints have the plugin's own driver options.
// Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/container/driver_options.h"
#include "model/objects.h"
#include "vxlan/model/model.h"

namespace shoal::worker {

struct EndpointOptions {
  std::string ifname;  // empty: not said here
  std::vector<vxlan::LinkSysctl> sysctls;

  friend bool operator==(const EndpointOptions&, const EndpointOptions&) = default;
};

// kInvalidArgument for a bad value, and for a setting that is not the interface's own. Whether the
// kernel has the setting is found when it is set. Other keys are ignored.
Result<EndpointOptions> parse_endpoint_options(const std::map<std::string, std::string>& options);

// The above, and the interface's name from there when `ifname` is empty. kInvalidArgument also when
// both say one and differ.
Status take_ifname(const std::map<std::string, std::string>& options, std::string& ifname);

// Of one endpoint. What gossip tells of it has room for 16 addresses.
inline constexpr size_t kMostLinkLocal = 8;
// kInvalidArgument: too many, or one that is not link-local.
Status check_link_local(const std::vector<Ip>& addresses);
// With the length of their link, as Docker's: 16 and 64. What check_link_local() would refuse
// (another version's manager may have let it pass) is left out.
std::vector<Prefix> link_local_of(const manager::EndpointSpec& spec);

}  // namespace shoal::worker

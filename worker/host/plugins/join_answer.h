// What a plugin said when a namespace joined one of its networks; kept with the attachment.
#pragma once

#include <string>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/model/model.h"

namespace shoal::worker {

struct JoinAnswer {
  std::string link;           // that it made in the host's namespace; empty: it made none
  std::string ifname_prefix;  // of its name inside, which ends with a number
  // The default routes, at most one for each family. An unspecified address means on-link.
  std::vector<Ip> gateways;
  std::vector<vxlan::Way> ways;  // the other routes, on-link ones first
  // The plugin gave no default route and did not set DisableGatewayService.
  bool needs_gwbridge = false;

  friend bool operator==(const JoinAnswer&, const JoinAnswer&) = default;
};

}  // namespace shoal::worker

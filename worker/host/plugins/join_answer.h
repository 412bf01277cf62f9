// What a plugin said when a namespace joined one of its networks; kept with the attachment.
#pragma once

#include <string>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/model/model.h"

namespace shoal::worker {

struct JoinAnswer {
  std::string link;              // that it made in the host's namespace; empty: it made none
  std::string ifname_prefix;     // of its name inside, which ends with a number
  std::vector<Ip> gateways;      // at most one of each family
  std::vector<vxlan::Way> ways;  // beside those

  friend bool operator==(const JoinAnswer&, const JoinAnswer&) = default;
};

}  // namespace shoal::worker

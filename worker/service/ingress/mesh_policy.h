// MeshPolicy keeps the limits that shoal.allow.published puts on the ports of the routing mesh
// ("table inet shoal-mesh-policy", vxlan/filter/edge_table.h).
//
// Used on the thread of the routing mesh's reconcile loop.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "worker/kernel/allow_lists.h"
#include "worker/kernel/edge_filter.h"
#include "worker/service/ingress/ingress_state.h"

namespace shoal::worker {

class MeshPolicy {
 public:
  // `confirmed` is IngressState's.
  void want(const PublishedServices& services, bool confirmed);
  EdgeFilter& filter() { return filter_; }
  // Returns the services, without the backends of those whose limits need the filter.
  PublishedServices with_limited_ports_closed() const;
  std::vector<Error> problems() const { return lists_.problems(); }

 private:
  struct Limit {
    AllowListSpec clients;
    std::vector<IngressPort> ports;

    friend bool operator==(const Limit&, const Limit&) = default;
  };

  PublishedServices services_;
  std::map<std::string, Limit> limits_;  // by service ID
  bool confirmed_ = true;
  AllowLists lists_;
  EdgeFilter filter_{vxlan::render_mesh_policy_tables()};
};

}  // namespace shoal::worker

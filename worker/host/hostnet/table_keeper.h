// TableKeeper keeps "table inet shoal" of the host as desired (vxlan/filter/host_table.h). An
// endpoint that comes or goes changes only its own set elements. Any other change replaces the
// table.
//
// Used on the thread of the host's reconcile loop.
#pragma once

#include <optional>

#include "vxlan/filter/elements.h"
#include "vxlan/filter/host_table.h"

namespace shoal::worker {

class TableKeeper {
 public:
  enum class Change { kNone, kWritten, kRepaired };
  // `check` says that another program may have changed the table. `host` is always the same.
  Result<Change> apply(const vxlan::NamespaceFd& host, vxlan::HostTable wanted, bool check);
  // The sender in the notifications of changes of single elements, or 0 before the first change.
  uint32_t port_id() const { return socket_ ? socket_->port_id() : 0; }

 private:
  bool change_elements(vxlan::NetfilterSocket& socket, const vxlan::HostTable& wanted);

  std::optional<vxlan::NetfilterSocket> socket_;
  std::optional<vxlan::HostTable> table_;  // what the kernel is believed to hold
  vxlan::nft::Listing listing_;            // how the kernel lists table_
};

}  // namespace shoal::worker

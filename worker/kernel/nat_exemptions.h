// NatExemptions keeps the tables "shoal-no-nat" equal to the rules by which other programs exempt
// packets from NAT (vxlan/filter/foreign_nat.h). The tables outlive the daemon.
//
// It lives on FirewallWatch's thread, which is in the host's network namespace.
#pragma once

#include <string>

#include "base/codec/bytes.h"
#include "base/runtime/health.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

class NatExemptions {
 public:
  // `host` must outlive the object.
  explicit NatExemptions(const vxlan::NamespaceFd& host) : host_(host) {}

  // `changed` says that the rules or the tables may have changed. After a failure, the tables stay
  // as they are. It may block as read_nat_exemptions() does.
  void tick(bool changed);

  static Status remove_tables(const vxlan::NamespaceFd& host);

 private:
  Status update();

  const vxlan::NamespaceFd& host_;
  Bytes batch_;          // the last one that was written
  std::string listing_;  // of the tables after that batch
  int failures_ = 0;
  health::Source warning_;
};

}  // namespace shoal::worker

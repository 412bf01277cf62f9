#include "worker/kernel/nat_exemptions.h"

#include <utility>

#include "base/runtime/log.h"
#include "base/types/format.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/foreign_check.h"
#include "vxlan/filter/foreign_nat.h"

namespace shoal::worker {

void NatExemptions::tick(bool changed) {
  // The rules may have changed during the first attempt, so a second one follows without a warning.
  if (!changed && failures_ != 1) return;
  const Status updated = update();
  failures_ = updated ? 0 : failures_ + 1;
  if (updated) warning_.clear();
  if (failures_ < 2) return;
  warning_.raise({Code::kFirewallCheckFailed,
                  format("cannot follow the ACCEPT rules of the host's NAT chains ({})",
                         updated.error().message),
                  "Shoal may translate the packets that these rules exempt, so simplify the rules "
                  "that were changed last"});
}

Status NatExemptions::update() {
  Bytes batch = SHOAL_TRY(vxlan::read_nat_exemptions());
  if (batch.empty()) return remove_tables(host_);
  if (batch == batch_ && listing_ == SHOAL_TRY(vxlan::list_rules(host_, vxlan::kNoNatTables))) {
    return ok_status();
  }
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open_here());
  SHOAL_TRY(socket.commit(batch, vxlan::kNoNatTable));
  listing_ = SHOAL_TRY(vxlan::list_rules(host_, vxlan::kNoNatTables));
  batch_ = std::move(batch);
  log::info("firewall", "copied the host's NAT exemptions table={}", vxlan::kNoNatTable);
  return ok_status();
}

Status NatExemptions::remove_tables(const vxlan::NamespaceFd& host) {
  for (const vxlan::TableId& table : vxlan::kNoNatTables) {
    SHOAL_TRY(vxlan::remove_table(host, table));
  }
  return ok_status();
}

}  // namespace shoal::worker

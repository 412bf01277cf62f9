#include "worker/overlay/attach/untracked.h"

#include "vxlan/filter/filter.h"
#include "vxlan/filter/untracked.h"

namespace shoal::worker {
namespace {

constexpr vxlan::TableId kTables[] = {{vxlan::TableFamily::kInet, vxlan::kUntrackedTable}};

}  // namespace

// Also what an earlier process left. Where nftables cannot be asked it holds nothing.
Status Untracked::remove() {
  rules_.reset();
  const auto listed = vxlan::list_rules(host_, kTables);
  if (!listed.ok() || listed->empty()) return ok_status();
  SHOAL_TRY(vxlan::run_rules(host_, vxlan::render_untracked({}), {}));
  return ok_status();
}

Result<bool> Untracked::ensure(const std::set<vxlan::UntrackedPort>& ports, bool look) {
  const bool known = ports_ == ports;
  if (known && (ports.empty() || !look || !generation_.moved(*rules_))) return false;
  if (known && SHOAL_TRY(vxlan::list_rules(host_, kTables)) == listing_) return false;
  ports_.reset();
  if (ports.empty()) {
    SHOAL_TRY(remove());
  } else {
    if (!rules_) {
      SHOAL_TRY(vxlan::run_in_namespace(host_, [&]() -> Status {
        rules_.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here()));
        return ok_status();
      }));
    }
    listing_ = SHOAL_TRY(vxlan::run_rules(host_, vxlan::render_untracked(ports), kTables));
  }
  ports_ = ports;
  return known;
}

}  // namespace shoal::worker

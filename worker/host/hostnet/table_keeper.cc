#include "worker/host/hostnet/table_keeper.h"

#include <utility>
#include <vector>

#include "base/runtime/log.h"
#include "vxlan/filter/filter.h"

namespace shoal::worker {

Result<TableKeeper::Change> TableKeeper::apply(const vxlan::NamespaceFd& host,
                                               vxlan::HostTable wanted, bool check) {
  constexpr vxlan::TableId kId{vxlan::TableFamily::kInet, vxlan::kHostTable};
  const bool same = table_ == wanted;
  if (same && !check) return Change::kNone;
  vxlan::NetfilterSocket& socket =
      socket_ ? *socket_ : socket_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host)));
  const bool changed = !same && change_elements(socket, wanted);
  const bool believed = same || changed;
  // A host that never had a bridge of ours is left alone.
  if (believed || (!table_ && !vxlan::is_needed(wanted))) {
    if (believed) table_ = wanted;
    if (believed && !check) return Change::kWritten;
    const std::string listed = SHOAL_TRY(socket.read_table(kId, true)).fingerprint();
    if (listed == (believed ? listing_.fingerprint() : "")) {
      if (!believed) listing_ = {};
      table_ = std::move(wanted);
      return changed ? Change::kWritten : Change::kNone;
    }
    if (believed) log::info("host_plane", "restoring a modified nftables table table=shoal");
  }
  table_.reset();
  SHOAL_TRY(vxlan::keep_user_table(host, !wanted.bridges.empty()));
  SHOAL_TRY(vxlan::replace_host_table(host, wanted));
  listing_ = SHOAL_TRY(socket.read_table(kId, true));
  table_ = std::move(wanted);
  return believed ? Change::kRepaired : Change::kWritten;
}

bool TableKeeper::change_elements(vxlan::NetfilterSocket& socket, const vxlan::HostTable& wanted) {
  if (!table_) return false;
  std::optional<vxlan::HostTableChange> difference = vxlan::diff_host_tables(*table_, wanted);
  if (!difference) return false;
  std::vector<vxlan::ElementChange> changes;
  changes.reserve(difference->removed.size() + difference->added.size());
  for (vxlan::MapElement& each : difference->removed) changes.push_back({false, std::move(each)});
  for (vxlan::MapElement& each : difference->added) changes.push_back({true, std::move(each)});
  // The caller replaces a table that refuses the change.
  if (!socket.change(vxlan::kHostTable, changes).ok()) return false;
  for (const vxlan::ElementChange& each : changes) listing_.change_element(each.element, each.add);
  return true;
}

}  // namespace shoal::worker

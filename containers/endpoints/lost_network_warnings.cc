#include "containers/endpoints/lost_network_warnings.h"

#include <vector>

#include "base/types/format.h"
#include "containers/endpoints/container_attachments.h"
#include "containers/endpoints/container_leases.h"

namespace shoal::worker {
namespace {

// Every node reports its warnings to the managers, so their size must not grow with the host.
constexpr size_t kMaxLostNetworkWarnings = 5;

HealthWarning lost_network_warning(const containers::Container& record,
                                   const std::string& reference) {
  const containers::Lease& lease = record.status().leases().at(reference);
  const auto info = record.status().networks().find(reference);
  const std::string& network =
      info == record.status().networks().end() ? reference : info->second.name();
  const std::string& name = record.spec().name();
  const std::string connect =
      format("run `shoal network connect {} {}` on its node", network, name);
  const bool waits = !lease.stays_off() && (lease.has_generation() || lease.held());
  return {Code::kContainerDisconnected,
          "container \"" + name + "\" is not connected to network \"" + network + "\" (" +
              lease.problem() + ")",
          format("{}, {}; to do without the network, run `shoal network disconnect --force {} {}`",
                 waits ? "shoald reconnects it when a manager of that network's cluster allows it; "
                         "if the network is gone, create it again, and if this warning stays"
                       : "once its names and addresses are free",
                 connect, reference, name)};
}

}  // namespace

void LostNetworkWarnings::put(const containers::Container& record) {
  if (record.status().leases().empty()) return remove(record.id());
  for (const containers::Attachment& each : attachments_of(record.spec())) {
    if (!has_lost(record, each.network())) continue;
    warnings_[record.id()] = lost_network_warning(record, each.network());
    return report();
  }
  remove(record.id());
}

void LostNetworkWarnings::remove(const std::string& id) {
  if (warnings_.erase(id) != 0) report();
}

void LostNetworkWarnings::report() {
  std::vector<HealthWarning> out;
  for (const auto& [id, warning] : warnings_) {
    if (out.size() == kMaxLostNetworkWarnings) break;
    out.push_back(warning);
  }
  if (warnings_.size() > out.size()) {
    out.push_back({Code::kContainerDisconnected,
                   std::to_string(warnings_.size() - out.size()) +
                       " more containers are not connected to one of their networks",
                   "see the column Networks of `shoal ps --format '{{.Names}} {{.Networks}}'`"});
  }
  source_.set(std::move(out));
}

}  // namespace shoal::worker

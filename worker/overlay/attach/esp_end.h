// EspEnd: this node's end of encrypted overlays that the kernel's ESP carries
// (vxlan/crypt/esp.h). It keeps the nftables rules, and has shoal-dataplane keep the IPsec policies
// and states (worker/dataplane/process/esp_states.h). Single-threaded; the Engine owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/runtime/health.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/generation.h"
#include "worker/dataplane/client/tunnel_client.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

class EspEnd {
 public:
  // Both outlive this.
  EspEnd(const vxlan::NamespaceFd& host, dataplane::TunnelClient& process)
      : host_(host), process_(process) {}

  // Makes stand what keeps these overlays from being spoken in clear, and reads it back; returns
  // the number of changes. `complete`: states go that are of none of the state's hosts. `look`:
  // also where all was well before.
  Result<size_t> stand(const WorkerState& state, bool complete, bool look);
  // Also what an earlier process left.
  Result<size_t> take_away();
  // Forgets what was sent to the process. `in_process` tells whether it serves ESP now.
  void reset(bool in_process);
  // To be called now and then. Tests the rules with a cleartext packet, which must not leave.
  // Reports hosts from which no ESP packets arrive, and why the kernel takes no keys.
  std::vector<Error> find_problems();
  // Packets that came and were dropped, by reason; none while no overlay is carried.
  std::map<std::string, uint64_t> drops();

 private:
  Result<size_t> stand_rules(bool look);
  Status hold_source_ports(const Ip& local);

  const vxlan::NamespaceFd& host_;
  dataplane::TunnelClient& process_;
  std::optional<vxlan::NetlinkMonitor> rules_;
  vxlan::RulesGeneration generation_;
  bool in_process_ = false;
  bool stands_ = false;  // as seen last
  bool gone_ = false;
  // The data path address, the other nodes, and whether the state was complete.
  std::optional<std::tuple<Ip, SharedList<TunnelHost>, bool>> applied_;
  dataplane::EspStatus status_;  // of the last find_problems()
  std::optional<vxlan::NetfilterSocket> filter_;
  health::Source nat_warning_;
};

}  // namespace shoal::worker

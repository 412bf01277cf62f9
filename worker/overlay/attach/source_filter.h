// SourceFilter keeps the host's table that admits VXLAN only from the cluster's nodes
// (vxlan/filter/source_table.h). A change of members, networks or uplinks changes only set
// elements. Single-threaded; the Engine owns it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>

#include "base/types/result.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/namespace.h"
#include "worker/kernel/firewall_watch.h"
#include "worker/kernel/uplinks.h"
#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::worker {

class SourceFilter {
 public:
  // `host` outlives this.
  explicit SourceFilter(const vxlan::NamespaceFd& host)
      : host_(host), firewall_(FirewallWatch::of(host)), uplinks_(host) {}

  // Call this before creating VXLAN devices. Until the state is `complete`, the members and VNIs of
  // an earlier process stay. `look` checks for new uplinks, and for changes by other processes.
  // Returns true if it repaired one.
  Result<bool> ensure(const OverlayModels& models, bool complete, bool look);

 private:
  struct Installed {
    HostPort local;
    std::set<vxlan::MapElement> elements;
    bool rules_stand = false;

    friend bool operator==(const Installed&, const Installed&) = default;
  };
  struct Inputs {
    HostPort local;
    uint16_t gossip_port = 0;
    uint16_t control_port = 0;
    uint64_t members_version = 0;
    std::set<Vni> vnis;
    bool complete = false;
    std::set<std::string> uplinks;
    SharedList<TunnelHost> hosts;
    Site site;
    bool uses_vxlan = false;
    bool encrypts = false;
    bool esp = false;

    friend bool operator==(const Inputs&, const Inputs&) = default;
  };

  Result<Installed> read(vxlan::NetfilterSocket& socket, const HostPort& local) const;
  Status write(vxlan::NetfilterSocket& socket, const Installed& before,
               const Installed& after) const;

  const vxlan::NamespaceFd& host_;
  std::shared_ptr<FirewallWatch> firewall_;
  UplinkWatch uplinks_;
  std::optional<vxlan::NetfilterSocket> socket_;
  std::optional<Installed> installed_;  // none: unknown
  std::optional<Inputs> inputs_;        // from which `installed_` was rendered
  uint32_t generation_ = 0;             // of the host's rules, when they were last read
  bool removed_ = false;                // The table is known to be absent.
};

}  // namespace shoal::worker

// IngressEngine: one pass after another, each making the host as the newest IngressState says.
// Single-threaded; the IngressPlane's thread owns it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "vxlan/netlink/namespace.h"
#include "worker/kernel/handles.h"
#include "worker/kernel/look.h"
#include "worker/kernel/port_filter.h"
#include "worker/service/ingress/ingress_plane.h"
#include "worker/service/ingress/ipv4_fallback.h"
#include "worker/service/ingress/mesh_policy.h"
#include "worker/service/ingress/passage.h"
#include "worker/service/ingress/port_leads.h"
#include "worker/service/ingress/return_paths.h"

namespace shoal::worker {

class IngressEngine {
 public:
  using State = IngressState;
  using Pass = IngressPass;

  static Result<std::unique_ptr<IngressEngine>> open(const IngressPlaneOptions& options);

  void set_state(IngressState state) {
    ports_.reset_flows(std::exchange(state.lost, {}));
    want(fallback_.filter(std::move(state)));
  }
  bool has_state() const { return state_.has_value(); }
  IngressPass pass(Look look, bool repairing);

  WatchSet& watches() { return watches_; }
  // Returns true if a notification concerns the mesh's interface, rules or routes on the host,
  // or if another program has released a published port.
  bool handle_event(uint64_t token);
  // A pass is never in the way for long.
  void set_hurried(const std::function<bool()>&) {}

 private:
  IngressEngine(const std::string& run_dir, vxlan::NamespaceFd host, WatchSet watches,
                vxlan::EgressHook hook)
      : host_(std::move(host)),
        watches_(std::move(watches)),
        fallback_(run_dir),
        passage_(run_dir, hook),
        returns_(hook) {}

  void want(IngressState state) {
    returns_.want(state.services);
    policy_.want(state.services, state.confirmed);
    filter_ports(state.services);
    state_ = std::move(state);
  }
  void filter_ports(const PublishedServices& services);
  // Notifications that contain `text` cause a pass.
  Status watch(const std::vector<int>& groups, std::string text);
  void time_port_probes();
  MeshFaults pass_host(bool look, IngressPass& result);
  void pass_ports(bool look, IngressPass& result);

  struct Watch {
    vxlan::NetlinkMonitor monitor;
    std::string text;
  };

  vxlan::NamespaceFd host_;
  WatchSet watches_;
  std::map<uint64_t, Watch> monitors_;  // by token
  std::optional<IngressState> state_;
  bool first_ = true;
  std::function<void(MeshFaults)> on_faults_;
  MeshFaults faults_;
  UniqueFd probe_timer_;  // It runs while another program holds a published port.
  uint64_t probe_token_ = 0;
  bool probing_ = false;
  bool port_freed_ = false;  // since the last pass
  Ipv4Fallback fallback_;
  Passage passage_;
  MeshPolicy policy_;
  FilteredPorts filtered_{PortFilter::kMesh};
  PortLeads ports_;
  ReturnPaths returns_;
};

}  // namespace shoal::worker

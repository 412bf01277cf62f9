// Engine: one pass after another, each making the kernel as the state says. Single-threaded; the
// DataPlane's thread owns it.
//
// A pass looks (dumps) where it must: everywhere when it is a full one, where a notification came
// from when it follows that, and where the last pass failed. Elsewhere it trusts what it applied
// last and changes only the difference to the new state, so an attachment costs what the attachment
// costs. A wrong belief lasts until the notification or the next full pass.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "vxlan/netlink/apply.h"
#include "vxlan/plan/plan.h"
#include "worker/kernel/endpoint_set.h"
#include "worker/kernel/handles.h"
#include "worker/kernel/look.h"
#include "worker/kernel/plumb.h"
#include "worker/overlay/attach/barrier.h"
#include "worker/overlay/attach/data_path_port.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/overlay/attach/esp_end.h"
#include "worker/overlay/attach/floating_end.h"
#include "worker/overlay/attach/overlay_guards.h"
#include "worker/overlay/attach/path_mtu.h"
#include "worker/overlay/attach/probe_ports.h"
#include "worker/overlay/attach/source_filter.h"
#include "worker/overlay/attach/tunnel_end.h"
#include "worker/overlay/attach/untracked.h"
#include "worker/overlay/fastpath/fast_path.h"
#include "worker/overlay/groups/listener_watch.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

class Engine {
 public:
  using State = WorkerState;
  using Pass = PassResult;

  static Result<std::unique_ptr<Engine>> open(const DataPlaneOptions& options);

  void set_state(WorkerState state);
  bool has_state() const { return state_.has_value(); }
  // `repairing`: no new state since the last pass, so every op is a repair and is logged.
  PassResult pass(Look look, bool repairing);
  // Asked between two endpoints of a repair: true makes it give way (PassResult::interrupted).
  void set_hurried(std::function<bool()> hurried) { hurried_ = std::move(hurried); }

  // Takes what became ready; true when a pass should follow. Unknown tokens are not ours.
  bool handle_event(uint64_t token);
  WatchSet& watches() { return watches_; }
  const vxlan::NamespaceFd& host() const { return host_; }
  bool is_overlay(const vxlan::NamespaceIdentity& identity) const;
  Status remove_all();

 private:
  Engine(const DataPlaneOptions& options, vxlan::NamespaceFd host, vxlan::NetlinkSocket socket,
         vxlan::NetlinkMonitor monitor, WatchSet watches);

  // Gates have what they need here once their overlay stands.
  void tell_gates(const Reconciled& wanted, const NetworkId& network, const Status& stands,
                  PassResult& result) const;
  std::string path_of(const NetworkId& network) const;
  uint32_t read_link_mtu(bool everywhere, PassResult& result);
  // Of the hosts that have endpoints on the state's networks.
  void look_at_paths();
  Reconciled reconcile_present(uint32_t link_mtu) const;
  void prepare_probes(std::vector<ProbeTarget> targets, Look look);
  void watch_port(bool everywhere, PassResult& result);
  void notice_gone(bool everywhere);
  void report_gone(const EndpointId& endpoint, const std::string& reason);
  void take_out_departed(PassResult& result);
  Status take_out(const DepartedEndpoint& departed, PassResult& result);
  bool dns_needed_elsewhere(const NamespaceRef& space) const;
  void forget_undesired(const Reconciled& wanted, PassResult& result, bool everywhere);

  // Puts up what no encrypted overlay is without. By back end: why there can be none.
  struct Prepared {
    Status tunnel = ok_status();
    Status esp = ok_status();
  };
  Prepared prepare_encrypted(const Reconciled& wanted, bool everywhere, PassResult& result);
  Status prepare_esp(const Reconciled& wanted, bool everywhere, PassResult& result);
  void tell_drops();
  void filter_sources(const Reconciled& wanted, bool everywhere, PassResult& result);
  void keep_untracked(const Reconciled& wanted, bool everywhere, PassResult& result);
  // Leaves an overlay as it is, but for what would carry it in clear.
  Status refuse_overlay(const vxlan::DesiredOverlay& wanted, const Error& why, PassResult& result);
  // `tunnel`: of an encrypted one.
  Status pass_overlay(const vxlan::DesiredOverlay& wanted, const TunnelNetwork* tunnel, Look look,
                      PassResult& result);
  bool is_settled(const vxlan::DesiredEndpoint& wanted) const;
  vxlan::Plan plan_space(const vxlan::DesiredOverlay& wanted, const OverlayHandle& overlay,
                         const vxlan::NamespaceState& seen, bool look) const;
  Result<OverlayHandle*> ensure_overlay(const NetworkId& network);
  // What is known without dumping tables: the links are dumped. With `space` also its entries.
  Result<vxlan::NamespaceState> believe(OverlayHandle& overlay, bool space) const;
  // Reports the endpoint as gone if its namespace is.
  Result<EndpointHandle*> open_endpoint(const EndpointId& id);
  Plumbing plumbing_of(const EndpointId& id, OverlayHandle& overlay, PassResult& result);
  Status pass_handed_over(const vxlan::DesiredEndpoint& wanted, OverlayHandle& overlay,
                          const vxlan::NamespaceState& seen, bool look, PassResult& result);
  Status pass_endpoint(const vxlan::DesiredEndpoint& wanted, OverlayHandle& overlay,
                       const vxlan::NamespaceState& seen, bool look, PassResult& result);
  Status pass_dns(const LocalEndpoint& endpoint, EndpointHandle& handle, bool look,
                  PassResult& result);
  Status run(const vxlan::Plan& plan, const vxlan::Places& places, const std::string& where,
             PassResult& result);
  static void announce_remote(const vxlan::Plan& plan, OverlayHandle& overlay);
  Status remove_overlay(const std::string& path);

  const DataPlaneOptions options_;
  vxlan::NamespaceFd host_;
  vxlan::NetlinkSocket host_socket_;
  vxlan::NetlinkMonitor host_monitor_;
  uint64_t host_token_ = 0;
  WatchSet watches_;

  std::optional<WorkerState> state_;
  std::map<EndpointId, LocalEndpoint> local_;  // of state_
  bool complete_ = false;  // a complete state was seen: what is not desired may go
  PassLog log_{"data_plane"};
  std::function<bool()> hurried_;
  bool found_leftovers_ = false;  // namespaces of an earlier run were looked for
  bool lost_endpoint_ = false;    // a namespace has gone since the last pass began
  Barrier barrier_{host_, watches_};
  EspEnd esp_end_{host_};
  TunnelEnd tunnel_end_{options_, host_, esp_end_};
  Untracked untracked_{host_};
  FastPath fast_path_{options_, host_};
  SourceFilter source_filter_{host_};
  OverlayGuards guards_;
  std::vector<Error> silent_;  // hosts, found by the last full pass
  DataPathPort port_;
  std::optional<Error> port_taken_;   // found by the last full pass
  std::optional<uint32_t> link_mtu_;  // of the link that holds the data-path address
  PathMtu path_mtu_{host_};
  ProbePorts probe_ports_{options_};
  ListenerWatch listeners_{options_};
  std::map<NetworkId, OverlayHandle> overlays_;
  std::map<uint64_t, NetworkId> overlay_tokens_;
  EndpointSet endpoints_{watches_};
  FloatingEnd floating_{options_, watches_, endpoints_};
  std::set<NetworkId> stirred_overlays_;  // where a notification came from
};

}  // namespace shoal::worker

// Engine: one pass after another, each making the kernel as the state says. Single-threaded; the
// DataPlane's thread owns it.
//
// A pass costs what changed. It applies the changes of the desired state (OverlayModels), and
// trusts what it applied before. A repair also checks the objects that the kernel notified
// (OverlayWork). A periodic pass checks the host's rules, a slice of the endpoints and a slice of
// the overlays.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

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
#include "worker/overlay/attach/overlay_policy.h"
#include "worker/overlay/attach/overlay_work.h"
#include "worker/overlay/attach/path_mtu.h"
#include "worker/overlay/attach/probe_ports.h"
#include "worker/overlay/attach/source_filter.h"
#include "worker/overlay/attach/tunnel_end.h"
#include "worker/overlay/attach/tunnel_report.h"
#include "worker/overlay/attach/underlay_link.h"
#include "worker/overlay/attach/untracked.h"
#include "worker/overlay/attach/virtual_link.h"
#include "worker/overlay/fastpath/fast_path.h"
#include "worker/overlay/groups/listener_watch.h"
#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::worker {

class Engine {
 public:
  using State = WorkerState;
  using Pass = PassResult;

  static Result<std::unique_ptr<Engine>> open(const DataPlaneOptions& options);

  void set_state(WorkerState state);
  bool has_state() const { return has_state_; }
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
  void accept_stream(UniqueFd stream) { tunnel_end_.accept_stream(state(), std::move(stream)); }

 private:
  Engine(const DataPlaneOptions& options, vxlan::NamespaceFd host, vxlan::NetlinkSocket socket,
         vxlan::NetlinkMonitor monitor, WatchSet watches);

  // One overlay during a pass.
  struct Visit {
    const OverlayModel& model;
    OverlayWork& work;
    OverlayHandle& overlay;
    Look look;
    PassResult& result;

    const NetworkId& network() const { return model.devices().network; }
    std::string where() const { return "network " + network().str(); }
  };

  const WorkerState& state() const { return models_.state(); }
  std::string path_of(const NetworkId& network) const;
  uint32_t read_link_mtu(bool everywhere, PassResult& result);
  // Of the hosts that have endpoints on the state's networks.
  void look_at_paths();
  void watch_port(bool everywhere, PassResult& result);
  // Removes the ports of endpoints whose namespaces are gone, and reports each with its reason.
  void report_gone(const std::map<EndpointId, std::string>& ended);
  void take_out_departed(PassResult& result);
  Status take_out(const DepartedEndpoint& departed, PassResult& result);
  bool dns_needed_elsewhere(const NamespaceRef& space) const;
  void forget_endpoints(PassResult& result);
  void forget_overlays(PassResult& result, bool everywhere);
  // Adds what the kernel notified in the endpoints' namespaces, and a periodic pass's slices.
  void stir_endpoints(bool everywhere);
  void tell_attaching(PassResult& result) const;

  // Puts up what no encrypted overlay is without. By back end: why there can be none.
  struct Prepared {
    Status tunnel = ok_status();
    Status esp = ok_status();

    Status of(PathTransport transport) const {
      if (transport == PathTransport::kVxlan) return ok_status();
      return transport == PathTransport::kEsp ? esp : tunnel;
    }
  };
  Prepared prepare_encrypted(bool everywhere, PassResult& result);
  Status sync_tunnel();
  void wake() const;  // Any thread may ask for a pass.
  Status prepare_esp(bool everywhere, PassResult& result);
  void remove_unused_esp(PassResult& result);
  void tell_drops();
  void filter_sources(bool everywhere, PassResult& result);
  void keep_untracked(bool everywhere, PassResult& result);

  // Returns true if it has dropped a standby uplink, whose overlay then needs another call.
  bool pass_overlays(Look look, const Prepared& encrypted, PassResult& result);
  // Moves the model's changes of endpoints and guards into `work`, and returns all changes.
  OverlayModel::Changes take_changes(OverlayModel& model, OverlayWork& work);
  // Leaves an overlay as it is, but for what would carry it in clear.
  Status refuse_overlay(const NetworkId& network, const Error& why, PassResult& result);
  Status pass_overlay(const OverlayModel& model, OverlayWork& work,
                      const OverlayModel::Changes& changes, Look look, PassResult& result);
  Result<OverlayHandle*> ensure_overlay(const NetworkId& network);
  void keep_policies(const OverlayModel& model, OverlayWork& work, const OverlayHandle& overlay,
                     Look look, PassResult& result);
  // Fails unless the endpoint may have a working port.
  Status check_policy(const Visit& visit, const EndpointId& id);
  Status pass_devices(const Visit& visit, const OverlayModel::Changes& changes);
  // Returns whether the notified links need a change.
  Result<bool> check_links(const Visit& visit);
  Result<vxlan::Plan> plan_changes(const Visit& visit, const OverlayModel::Changes& changes) const;
  void pass_endpoints(const Visit& visit);
  bool is_settled(const vxlan::DesiredEndpoint& wanted) const;
  // Reports the endpoint as gone if its namespace is.
  Result<EndpointHandle*> open_endpoint(const LocalEndpoint& local);
  Plumbing plumbing_of(const Visit& visit, const vxlan::DesiredEndpoint& wanted);
  Status pass_handed_over(const Visit& visit, const vxlan::DesiredEndpoint& wanted);
  Status pass_endpoint(const Visit& visit, const vxlan::DesiredEndpoint& wanted);
  Status pass_dns(const LocalEndpoint& endpoint, EndpointHandle& handle, Look look,
                  PassResult& result);
  Status run(const vxlan::Plan& plan, const vxlan::Places& places, const std::string& where,
             PassResult& result);
  static void announce_remote(const vxlan::Plan& plan, const Visit& visit);
  Status remove_overlay(const std::string& path);

  const DataPlaneOptions options_;
  vxlan::NamespaceFd host_;
  vxlan::NetlinkSocket host_socket_;
  vxlan::NetlinkMonitor host_monitor_;
  uint64_t host_token_ = 0;
  WatchSet watches_;

  // A pass writes to it if it leaves work for a repair, after reading the notifications itself.
  UniqueFd wake_;
  uint64_t wake_token_ = 0;

  OverlayModels models_;
  bool has_state_ = false;
  std::vector<DepartedEndpoint> departed_;  // of the newest state, until they are taken out
  bool complete_ = false;                   // a complete state was seen: what is not desired may go
  PassLog log_{"data_plane"};
  std::function<bool()> hurried_;
  bool found_leftovers_ = false;        // namespaces of an earlier run were looked for
  std::vector<EndpointId> newly_gone_;  // still in the models
  std::set<EndpointId> touched_;        // changed, notified or checked since the last pass ended
  std::set<NetworkId> checked_;         // This pass has seen or made changes to their devices.
  ScanRound<EndpointId> round_;
  ScanRound<NetworkId> overlay_round_;
  Barrier barrier_{host_, watches_};
  TunnelEnd tunnel_end_{options_, host_, [this] { wake(); }};
  EspEnd esp_end_{host_, tunnel_end_.process()};
  VirtualLink virtual_link_{host_, host_socket_, tunnel_end_};
  TunnelReport tunnel_report_{options_};
  Untracked untracked_{host_};
  FastPath fast_path_{options_, host_};
  SourceFilter source_filter_{host_};
  OverlayGuards guards_;
  std::map<NetworkId, OverlayPolicy> policies_;  // of the overlays that have a handle
  std::vector<Error> silent_;                    // hosts, found by the last full pass
  DataPathPort port_;
  std::optional<Error> port_taken_;  // found by the last full pass
  UnderlayLink underlay_{host_socket_};
  PathMtu path_mtu_{host_};
  ProbePorts probe_ports_{options_, path_mtu_};
  ListenerWatch listeners_{options_};
  std::map<NetworkId, OverlayHandle> overlays_;
  std::map<NetworkId, OverlayWork> work_;  // of the overlays that should exist
  std::map<uint64_t, NetworkId> overlay_tokens_;
  EndpointSet endpoints_{watches_};
  FloatingEnd floating_{options_, watches_, endpoints_};
};

}  // namespace shoal::worker

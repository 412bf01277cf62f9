// ExposedNetworks serves `shoal network expose` (ADR 0040). For each exposed network it keeps a
// record, a gateway, a veth pair to that gateway, the host's routes and the network's names. The
// record holds the gateway's lease, so a start needs no manager. When the daemon stops, the kernel
// keeps everything.
//
// Thread rule: all work runs on one thread of its own, in order. restore() and stop() block, and
// must not run on the strand. The other methods may be called on any thread.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/backend/overlay_gateways.h"
#include "base/runtime/crew.h"
#include "base/runtime/health.h"
#include "node/paths.h"
#include "proto/resources.pb.h"

namespace shoal::node {

// Removes the kernel state and the names of all exposed networks, and keeps their records.
Status clean_up_exposed_networks(const Paths& paths);

class ExposedNetworks {
 public:
  // Each network costs a namespace, a thread and some rules that every packet of the host passes.
  static constexpr size_t kMaxExposed = 64;

  // `gateways` outlives this object.
  ExposedNetworks(Paths paths, const api::OverlayGateways& gateways);

  // Reads the records, and returns the leases that must be held before the overlay driver starts.
  Result<std::vector<worker::StoredLease>> restore();
  // Call it when the overlay driver has started, or is known not to.
  void start();
  void stop() { thread_.stop(); }
  void add_routes(api::Routes& routes);
  // The node has left its cluster.
  void remove_all();
  // Calls `done` when all earlier work has ended.
  void after(const std::function<void()>& done);

 private:
  using Moment = std::chrono::steady_clock::time_point;
  struct Exposure {
    resources::ExposedNetwork record;
    std::string stored;                         // the content of its file
    std::optional<api::GatewayView> installed;  // without its names
    std::unique_ptr<ClientNames> names;
    Status kernel;        // the result of the last check of the kernel
    Moment next_check;    // of the kernel, unless the network changes earlier
    Moment next_attach;   // after a failed one
    Moment last_working;  // or when the daemon started
    bool down = false;    // It is known to have no link.
    bool ended = false;
  };
  using Exposures = std::map<std::string, Exposure>;  // by domain

  Result<resources::ExposedNetwork> expose(const resources::ExposeNetworkRequest& request,
                                           rpc::Deadline deadline);
  Result<resources::ExposedNetwork> add(const resources::ExposeNetworkRequest& request,
                                        rpc::Deadline deadline);
  Exposures::iterator find(const std::string& network);
  Status remove(Exposures::iterator found);

  void schedule_review();
  void review_all();
  // `asked` is the deadline of a user's request, which repeats everything at once.
  Status review(const std::string& domain, Exposure& exposure, std::optional<rpc::Deadline> asked);
  Status attach(Exposure& exposure, const std::string& network, std::optional<rpc::Deadline> asked);
  Status connect(const std::string& domain, Exposure& exposure, bool asked);
  Status install(const std::string& domain, Exposure& exposure, const api::GatewayView& view);
  Status save(const std::string& domain, Exposure& exposure) const;
  Status update_guard() const;
  void update_warnings();
  api::Gateway gateway_of(const Exposure& exposure) const;
  static Status disconnect(const std::string& domain, Exposure& exposure);

  const Paths paths_;
  const api::OverlayGateways& gateways_;
  Exposures exposures_;
  bool scheduled_ = false;
  health::Source warnings_;
  worker::Crew thread_{1};  // It is last, so that it stops first.
};

}  // namespace shoal::node

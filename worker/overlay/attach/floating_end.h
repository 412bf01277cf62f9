// FloatingEnd is the data plane's side of floating addresses. It watches how local endpoints use
// the reserved addresses of their networks, and tells their neighbours when an address moves here.
//
// Each port of a network with reserved addresses has a filtered packet socket. The socket
// identifies the endpoint, whatever its frames say. An endpoint that floods fills only its own
// socket, which is then read at a limited rate.
//
// Thread rule: the data plane's thread owns it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "worker/kernel/endpoint_set.h"
#include "worker/kernel/removals.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/overlay/lan/pace.h"
#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::worker {

class FloatingEnd {
 public:
  FloatingEnd(const DataPlaneOptions& options, WatchSet& watches, EndpointSet& endpoints)
      : options_(options), watches_(watches), endpoints_(endpoints) {}

  // Call it at the end of a pass. `touched` are the endpoints that changed, that the kernel
  // notified, or that the pass checked.
  void ensure(const OverlayModels& models, std::map<NetworkId, OverlayHandle>& overlays,
              std::set<EndpointId> touched, PassResult& result);
  // Returns whether the token was this object's.
  bool handle_event(uint64_t token);

 private:
  // A socket is read kReadBurst times in a row, and then once in kReadInterval.
  static constexpr Duration kReadInterval = std::chrono::milliseconds(100);
  static constexpr int kReadBurst = 32;
  // The moves of one address are logged kLogBurst times in a row, and then once in kLogInterval.
  static constexpr Duration kLogInterval = std::chrono::minutes(1);
  static constexpr int kLogBurst = 10;

  struct Port {
    NetworkId network;
    Mac mac;  // the endpoint's
    bool adopted = false;
    vxlan::UniqueFd socket;
    int index = 0;
    std::optional<std::map<Ip, Mac>> configured;  // as last reported
    Pace pace{kReadInterval, kReadBurst};
  };
  struct Moves {
    std::optional<FloatingAddress> holder;
    uint64_t count = 0;
    Pace log_pace{kLogInterval, kLogBurst};
  };
  struct Network {
    std::string name;
    std::set<Ip> reserved;
    std::map<Ip, Moves> moves;
    bool followed = false;
  };

  Status start();
  void find_networks(const OverlayModels& models,
                     const std::map<NetworkId, OverlayHandle>& overlays,
                     std::set<EndpointId>& touched);
  void watch(const LocalEndpoint& endpoint, OverlayHandle& overlay, PassResult& result);
  Status listen(const EndpointId& id, Port& port, OverlayHandle& overlay);
  void close(Port& port);
  void arm(const Port& port) const;
  void read(const EndpointId& id, Port& port);
  void inspect(const EndpointId& id, Port& port, std::map<Ip, Mac> announced);
  void report();
  Status follow(const NetworkId& id, Network& network, const OverlayModels& models,
                OverlayHandle& overlay);

  const DataPlaneOptions& options_;
  WatchSet& watches_;
  EndpointSet& endpoints_;
  // The sockets and the timer are in an epoll set of their own, where a socket can be paused.
  vxlan::UniqueFd epoll_;
  vxlan::UniqueFd timer_;
  uint64_t token_ = 0;
  std::map<NetworkId, Network> networks_;
  std::map<EndpointId, Port> ports_;
  std::map<int, EndpointId> by_socket_;
  std::set<EndpointId> paused_;
  std::set<EndpointId> unready_;  // Each pass tries again to listen to these, or to inspect them.
  std::vector<Sighting> sightings_;
  std::optional<Removals> closer_;  // Closing a packet socket waits for an RCU grace period.
};

}  // namespace shoal::worker

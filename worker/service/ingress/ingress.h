// Ingress: what this node does for the ports that services publish: decides what the plane should
// keep, and keeps this node's gate, its own endpoint on the ingress network, attached while a
// service publishes.
//
// What should be is a function of the catalogue, of what is attached here and of the gates that
// gossip tells of. review() visits only what has changed since the previous call.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ports/ports.h"
#include "base/types/backoff.h"
#include "base/types/lifetime.h"
#include "worker/sandbox/attach_request.h"
#include "worker/sandbox/state/attachments.h"
#include "worker/service/balance/departed_backends.h"
#include "worker/service/ingress/ingress_state.h"
#include "worker/service/ingress/mesh_endpoints.h"
#include "worker/service/ingress/mesh_services.h"
#include "worker/service/peer_reach.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

// What it asks of the world; everything calls back on the strand, later.
class IngressPorts {
 public:
  // Each number changes whenever the result of the method does.
  struct Revision {
    uint64_t attachments = 0;
    uint64_t peers = 0;  // Only the endpoints on the network count.
    uint64_t reach = 0;
  };

  virtual ~IngressPorts() = default;
  // The plane (ingress_plane.h).
  virtual void set_state(IngressState state, std::function<void(IngressPass)> done) = 0;
  // The worker.
  virtual const Catalogue& catalogue() const = 0;
  // These return attached endpoints of this node. All pointers are valid during this turn of the
  // strand. attachment() returns null if no endpoint has that name.
  virtual const Attachment* attachment(const std::string& name) const = 0;
  virtual std::vector<const Attachment*> attachments(const NetworkId& network) const = 0;
  virtual Revision revision(const NetworkId& network) const = 0;
  // Whether this process has heard by now of the other nodes' endpoints.
  virtual bool knows_peers() const = 0;
  // Nodes that gossip misses.
  virtual const std::set<NodeId>& missing() const = 0;
  virtual const PeerReach& reach() const = 0;
  // Returns the endpoints of other nodes on all networks.
  virtual const SharedList<RemoteEndpoint>& peers() const = 0;
  virtual void attach(AttachRequest request, std::function<void(Result<Attached>)> done) = 0;
  virtual void detach(const EndpointId& id, std::function<void(Status)> done) = 0;
};

class Ingress {
 public:
  // What failed is tried again.
  static constexpr Duration kRetry = std::chrono::seconds(1);
  static constexpr Duration kMaxRetry = std::chrono::seconds(16);
  // After a start, for the managers to say what there is. Until then the kernel keeps what an
  // earlier process left there: what that wrote down may be lost.
  static constexpr Duration kPatience = std::chrono::seconds(2);
  // The managers wait for every node before they stop a task. One whose packet filter refuses is a
  // warning of its own, and not to hold up the others for ever.
  static constexpr int kMostTries = 5;

  // `on_followed`: published ports of this node follow Catalogue::services() up to that round.
  Ingress(NodeId self, IngressPorts& ports, Clock& clock, std::unique_ptr<Timer> timer,
          std::function<void(uint64_t round)> on_followed);
  ~Ingress();

  // Call this for each update that the catalogue has applied, and review() afterwards.
  void follow(const ServiceDelta& delta);
  // Something changed of what it depends on; at most once a turn of the strand is enough.
  void review();
  // From the plane.
  void on_problems(std::vector<std::string> problems) { problems_ = std::move(problems); }
  // Sentences for `status`.
  std::vector<std::string> problems() const;
  // Returns the ingress network, or null.
  NetworkPtr network() const;

 private:
  void keep_gate(const manager::Network* wanted);
  void attach_gate(const NetworkId& network);
  // Brings state_ up to date, and returns whether it changed. `wanted` may be null.
  bool update_state(const NetworkPtr& wanted);
  IngressState state_of(const manager::Network& network);
  // Puts the lost backends into state_, and returns whether there are new ones.
  bool note_lost();
  void passed(uint64_t round, const IngressPass& pass);
  void retry();

  const NodeId self_;
  IngressPorts& ports_;
  Clock& clock_;
  const Instant begun_;
  std::unique_ptr<Timer> timer_;
  const std::function<void(uint64_t)> on_followed_;
  Lifetime lifetime_;

  DepartedBackends departed_;
  std::set<Ip> lost_;                // until the plane has answered all states
  bool has_read_catalogue_ = false;  // Its cached services are in no ServiceDelta.
  MeshServices services_;
  std::optional<MeshEndpoints> endpoints_;  // It is unset while no ingress network is in use.
  IngressPorts::Revision revision_;         // as of the last state_of()
  std::optional<IngressState> state_;       // as set last
  uint64_t round_ = 0;                      // as told last
  int passing_ = 0;  // states that the plane was given and did not answer yet
  bool changing_gate_ = false;
  // Each attach takes an address, which is quarantined after a failure.
  Backoff attach_backoff_{kRetry, kMaxRetry};
  Instant next_attach_;
  Backoff retry_backoff_{kRetry, kMaxRetry};
  int tries_ = 0;                      // that failed, in a row
  std::string gate_problem_;           // why there is no gate
  std::vector<std::string> problems_;  // of the plane
};

}  // namespace shoal::worker

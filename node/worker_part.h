// WorkerPart: the worker of an active node, put together: session, data plane, DNS, gossip, state.
//
// Thread rule: start() and the destructor block and are not called on the strand; the rest is on
// the strand unless said otherwise. The kernel keeps what it has when this goes.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "node/address/address_keeper.h"
#include "node/host/shutdown_watch.h"
#include "node/host_part.h"
#include "node/identity/identity.h"
#include "node/ingress_part.h"
#include "node/paths.h"
#include "worker/dataplane/client/beacon_exchange.h"
#include "worker/dataplane/client/floating_ip_client.h"
#include "worker/overlay/adapters.h"
#include "worker/overlay/attach/host_route_watch.h"
#include "worker/overlay/paths/path_status.h"
#include "worker/overlay/worker.h"
#include "worker/session/client.h"
#include "worker/tasks/task_logs.h"
#include "worker/tasks/task_runner.h"

namespace shoal::node {

class WorkerPart final : public worker::SessionObserver, public diagnose::ObservedWorker {
 public:
  // These are called on the strand.
  struct Hooks {
    std::function<void(const worker::ClusterInfo&)> on_cluster;  // on every change
    std::function<void(const worker::Standing&)> on_standing;    // on every change
    std::function<std::vector<HealthWarning>()> health;          // for the leader
    std::function<worker::OwnManager()> own_manager;
    worker::ImageSupply& image_supply;  // It outlives the tasks' operations.
  };

  // `host` and `containers` outlive this.
  static Result<std::unique_ptr<WorkerPart>> start(
      const Identity& identity, const Underlay& underlay, const Paths& paths, const Config& config,
      manager::NodeDescription description, Strand& strand, Clock& clock, Rng& rng, HostPart& host,
      worker::Containers& containers, Hooks hooks);
  ~WorkerPart() override;

  worker::Worker& worker() override { return *worker_; }
  worker::SessionClient& session() override { return *session_; }
  std::vector<std::string> ingress_problems() const override { return ingress_->problems(); }
  std::vector<worker::FloatingIpReport> floating_ips() const override;
  worker::PathSnapshot path_checks() const override;
  worker::PathMonitor* path_monitor() override { return paths_.get(); }
  // Worker::leave(), and nothing is attached anew for published ports.
  void leave(std::function<void(Status)> done) {
    leaving_ = true;
    if (floating_ips_) floating_ips_->review();
    ingress_->stop();
    worker_->leave(std::move(done));
  }
  // Applies the node's current addresses, MTU and hostname. While there is no session, it also
  // points the session at managers that have moved. It is cheap if nothing has changed.
  void relocate(const Identity& identity, const Underlay& underlay, const std::string& hostname);
  void accept_stream(UniqueFd connection) { data_plane_->accept_stream(std::move(connection)); }
  // Why there is no session; empty message while there is one.
  const Error& session_error() const { return session_error_; }
  // The session was lost so recently that a change of leader explains it.
  bool is_reconnecting() const;
  // The managers said that this node is not theirs (any more).
  bool refused() const;
  // Whether a leader has confirmed the removal of this node, which then runs no tasks.
  bool removed() const { return removed_; }

  // Blocks, not on the strand: no task is started, stopped or told of any more.
  void end_tasks();

  // Blocks, not on the strand: until the session was active once. False after `timeout`, or when
  // `stop` is requested.
  bool wait_registered(std::chrono::milliseconds timeout, const std::stop_token& stop);
  // Blocks in the same way until the leader has decided whether this node is behind NAT. Returns
  // the node's NAT address if it is.
  std::optional<Ip> wait_nat_address(std::chrono::milliseconds timeout,
                                     const std::stop_token& stop);

 private:
  WorkerPart(Strand& strand, Hooks hooks);

  void start_beacons(const NodeId& self, const crypto::SecretKey& tunnel_secret, const Paths& paths,
                     const Config& config, HostPart& host, const Clock& clock);
  void start_floating_ips(const Identity& identity, const Paths& paths, HostPart& host,
                          const Clock& clock);
  void subscribe_to_assignments();
  void on_session(bool active, const HostPort& manager, const Error& error) override;
  void on_standing(const worker::Standing& standing) override;
  void on_generation(const worker::GenerationFence::Record& record) override;
  void on_cluster(worker::ClusterInfo cluster) override;
  void on_assignments(const worker::Assignments& assignments, Instant opened) override;
  void on_read_logs(worker::ReadLogs read) override;
  std::optional<Instant> heard(const HostPort& manager) const override {
    return worker_->heard(manager);
  }

  Strand& strand_;
  Hooks hooks_;
  std::unique_ptr<worker::KernelAdapter> kernel_;
  worker::DataPlane* data_plane_ = nullptr;  // `kernel_` owns it.
  std::unique_ptr<worker::BalanceAdapter> balance_;
  std::unique_ptr<worker::StateDirectory> disk_;
  std::unique_ptr<worker::SessionClient> session_;
  std::unique_ptr<worker::Worker> worker_;
  std::unique_ptr<AddressKeeper> addresses_;
  std::unique_ptr<worker::dataplane::BeaconExchange> beacons_;
  std::unique_ptr<worker::dataplane::FloatingIpClient> floating_ips_;
  bool leaving_ = false;
  std::unique_ptr<worker::PathMonitor> paths_;
  std::unique_ptr<worker::TaskRunner> tasks_;
  std::unique_ptr<ShutdownWatch> shutdown_;
  std::unique_ptr<worker::TaskLogs> logs_;
  std::unique_ptr<IngressPart> ingress_;
  std::unique_ptr<worker::HostRouteWatch> routes_;
  worker::LocalNetworks* local_networks_ = nullptr;  // while they report to the session
  gossip::Location gossip_location_;
  Ip source_;  // Underlay::source
  std::vector<std::string> alternates_;
  std::string generation_path_;
  bool removed_ = false;
  Error session_error_;
  std::chrono::steady_clock::time_point session_lost_at_;
  std::mutex mutex_;  // guards registered_ and the members after it
  std::condition_variable_any registered_changed_;
  bool registered_ = false;
  bool nat_checked_ = false;
  std::optional<Ip> nat_address_;
};

// What this node tells others of where it is reached.
manager::NodeAddresses addresses_of(const Identity& identity);
// Fills in what this node reports about its certificate.
void describe_certificate(const Identity& identity, manager::NodeDescription& description);

}  // namespace shoal::node

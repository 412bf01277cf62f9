// Assembly is the whole worker of a node in a cluster: its session, overlays, gossip, path checks,
// floating IPs, beacons, tasks and routing mesh. It creates, connects and stops these parts, and
// reaches the host only through ports.h. The daemon and the cluster simulator both run it.
//
// Thread rule: the strand, but any thread may construct it. Any thread may destroy it once stop()
// and the work that was posted until then have run.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/assembly/participation.h"
#include "worker/assembly/ports.h"
#include "worker/assembly/session_status.h"
#include "worker/assembly/worker.h"
#include "worker/service/floating_ip/status.h"

namespace shoal::worker {

class ManagerSearch;
class OfferedParts;
class PathMonitor;
class TaskLogs;
class TaskRunner;
class UpdateReporter;
class WithdrawalExchange;
namespace dataplane {
class FloatingIpClient;
}

// This is the remedy of a warning whose cause names its own, so it only says what happens next.
inline constexpr char kAutomaticRetry[] = "shoald keeps retrying, so no restart is needed";

class Assembly final : private SessionObserver {
 public:
  Assembly(Strand& strand, Clock& clock, Rng& rng);
  ~Assembly() override;
  Assembly(const Assembly&) = delete;
  Assembly& operator=(const Assembly&) = delete;

  // Call it once. It fails only if the host's watches do, and stop() is needed even then.
  Status start(AssemblyConfig config, AssemblyPorts ports, AssemblyHooks hooks);
  // The kernel, the containers and the data plane process keep what they have.
  void stop();
  bool running() const { return worker_ != nullptr; }

  RoutingMesh& mesh() { return mesh_; }
  const RoutingMesh& mesh() const { return mesh_; }
  // Returns null while no path checks run.
  PathMonitor* paths() const { return paths_.get(); }
  const SessionStatus& session_status() const { return status_; }
  std::vector<FloatingIpReport> floating_ips() const;

  // The remaining methods require running().
  Worker& worker() const { return *worker_; }
  SessionClient& session() const { return *session_; }
  // Returns the warnings about the overlays and the routing mesh.
  std::vector<HealthWarning> network_warnings() const;
  // Applies the node's current addresses, MTU and hostname. While there is no session, it also
  // points the session at managers that have moved. It is cheap if nothing has changed.
  void relocate(const NodeLocation& location, const std::string& hostname);
  // No task is started, stopped or reported after this call.
  void end_tasks();
  // Gives up the floating IPs and the routing mesh, and then calls Worker::leave().
  void leave(std::function<void(Status)> done);

 private:
  SessionClientConfig session_config(const AssemblyConfig& config) const;
  Ports worker_ports(const AssemblyConfig& config);
  void start_floating_ips(const AssemblyConfig& config);
  void start_beacons(const AssemblyConfig& config);
  void start_search(const AssemblyConfig& config);
  std::optional<manager::Invitation> own_managers() const;
  void start_tasks(const AssemblyConfig& config);
  void subscribe_to_assignments();
  void follow_policies();
  void review_lease_trust();
  Participation participation() const;
  bool has_workloads() const;

  void on_session(bool active, const HostPort& manager, const Error& error) override;
  void on_standing(const Standing& standing) override;
  void on_generation(const GenerationFence::Record& record) override;
  void on_cluster(ClusterInfo cluster) override;
  void on_assignments(const Assignments& assignments, Instant opened) override;
  void on_read_logs(ReadLogs read) override;
  void on_copy_question(uint64_t question) override {
    if (copies_) copies_->on_question(question);
  }
  std::optional<Instant> heard(const HostPort& manager) const override {
    return worker_->membership().heard(manager);
  }
  manager::PartList assignment_parts() const override;
  dispatch::Holdings holdings() const override;
  size_t node_count() const override { return worker_->catalogue().nodes().size(); }

  Strand& strand_;
  Clock& clock_;
  Rng& rng_;
  std::unique_ptr<AssemblyPorts> ports_;
  AssemblyHooks hooks_;
  NodeLocation location_;
  SessionStatus status_;
  bool leaving_ = false;
  Authority first_authority_ = Authority::kNone;
  RoutingMesh mesh_;
  std::unique_ptr<SessionClient> session_;
  std::unique_ptr<Worker> worker_;
  std::unique_ptr<OfferedParts> offered_;
  std::unique_ptr<WithdrawalExchange> withdrawals_;
  std::unique_ptr<PathMonitor> paths_;
  std::unique_ptr<UpdateReporter> updates_;
  std::unique_ptr<CopyReporter> copies_;
  std::unique_ptr<dataplane::FloatingIpClient> floating_ips_;
  std::unique_ptr<dataplane::BeaconExchange> beacons_;
  std::unique_ptr<ManagerSearch> search_;
  std::unique_ptr<TaskRunner> tasks_;
  std::unique_ptr<ShutdownWatch> shutdown_;
  std::unique_ptr<TaskLogs> logs_;
};

}  // namespace shoal::worker

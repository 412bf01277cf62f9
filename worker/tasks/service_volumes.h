// ServiceVolumes asks the leader which of this node's volumes services need, and reports the
// volumes that were removed, which ends their slots' records. Removals that the leader has not
// confirmed are persisted, one name on each line, and are reported again.
//
// Thread rule: the strand owns it. The references outlive it.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "worker/session/client.h"

namespace shoal::worker {

class Containers;

class ServiceVolumes : public std::enable_shared_from_this<ServiceVolumes> {
 public:
  // A daemon that has just started finds its leader within this time.
  static constexpr Duration kTimeout = std::chrono::seconds(5);
  static constexpr Duration kReportInterval = std::chrono::seconds(2);
  // The slot of a further volume keeps its record until an operator releases it.
  static constexpr size_t kMaxUnreported = 1024;
  using Answer = Result<dispatch::SyncVolumesResponse>;

  ServiceVolumes(Containers& containers, SessionClient& session, Strand& strand, Clock& clock);
  ~ServiceVolumes();

  void find_needed(const std::function<void(const Answer&)>& done);
  // The answer lists `name` if a service mounts that volume on any node.
  void find_global_user(const std::string& name, const std::function<void(const Answer&)>& done);
  // Calls `done` when the leader has confirmed the removal, or the first attempt has failed.
  void report_removal(const std::string& name, const std::function<void()>& done);

 private:
  void call(dispatch::SyncVolumesRequest request, const std::function<void(const Answer&)>& done);
  void report(const std::function<void()>& done);
  void report_later();
  void save() const;

  Containers& containers_;
  SessionClient& session_;
  Clock& clock_;
  const std::string path_;
  const std::unique_ptr<Timer> timer_;
  std::set<std::string> unreported_;
  // After a timeout, calls fail immediately for a moment, or a prune would wait for each volume.
  Error failure_;
  Instant failing_until_;
};

}  // namespace shoal::worker

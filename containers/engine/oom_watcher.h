// OomWatcher follows containerd's events, and reports OOM kills to the lifecycle cores.
//
// containerd does not replay events, and a shim may publish an OOM event after the exit that it
// caused. So the cgroup's count of OOM kills is read too: when a container exits, and after each
// new subscription.
//
// Thread rule: it runs on the crew.
#pragma once

#include <stop_token>
#include <utility>

#include "containers/engine/lifecycle_driver.h"

namespace shoal::worker {

class OomWatcher {
 public:
  OomWatcher(Containerd& client, ContainerTable& table, LifecycleDriver& driver, Crew& crew,
             std::stop_token stopping)
      : containerd_(client),
        table_(table),
        driver_(driver),
        crew_(crew),
        stopping_(std::move(stopping)) {}

  // Occupies a thread until the subscription ends, and then subscribes again.
  void follow_events(Duration waited = {});

 private:
  void on_oom(const containerd::Envelope& envelope);
  void find_missed_ooms();

  Containerd& containerd_;
  ContainerTable& table_;
  LifecycleDriver& driver_;
  Crew& crew_;
  const std::stop_token stopping_;
};

}  // namespace shoal::worker

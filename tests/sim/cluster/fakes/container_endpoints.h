// FakeEndpoints stands for worker::ContainerEndpoints and worker::ContainerRenamer, whose calls
// block. It makes the same calls in the same order for one container, with callbacks. Every
// decision on the leases is the product's (containers/endpoints/container_leases.h).
//
// No callback is called once the daemon has exited.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/types/lifetime.h"
#include "tests/sim/cluster/fakes/containerd.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::cluster_sim {

class FakeEndpoints {
 public:
  using Done = std::function<void(Status)>;

  // `save` stores the record in containerd.
  FakeEndpoints(containers::Container& record, Containerd& containerd, Process& process,
                worker::Sandboxes& sandboxes, std::function<void(Done)> save);

  // These five are steps of the lifecycle core.
  void attach_all(bool automatic, const Done& done) { attach_from(0, automatic, done); }
  void detach_all(const Done& done);
  void release_leases(const Done& done);
  void review(const Done& done);
  void recover();

  // The caller holds the container's turn, and saves the record after a success.
  void rename(const std::string& name, const Done& done);
  // Gives the endpoints the container's name again, after a rename that did not complete.
  void restore_names_later();

 private:
  using EndpointDone = std::function<void(Result<common::Endpoint>)>;
  using KeeperCall = void (worker::LeaseKeeper::*)(const EndpointId&, const Done&);

  // The real calls return to another thread, so no callback runs inside the keeper.
  template <typename Callback>
  auto later(Callback callback) {
    return [&process = process_, guarded = lifetime_.guard(std::move(callback))](auto... results) {
      process.post(
          [guarded = guarded, ... results = std::move(results)]() mutable { guarded(results...); });
    };
  }

  void attach_from(size_t index, bool automatic, const Done& done);
  void attach(size_t index, const std::string& network, bool automatic, Duration timeout,
              const EndpointDone& done);
  void each(KeeperCall call, const std::vector<EndpointId>& ids, const Done& done);
  void review_from(size_t index, bool waits, const std::function<void(bool waits)>& done);
  std::vector<EndpointId> named_endpoints() const;
  void rename_each(std::vector<EndpointId> ids, const std::string& name, const Done& done);

  containers::Container& record_;
  Containerd& containerd_;
  Process& process_;
  worker::Sandboxes& sandboxes_;
  const std::function<void(Done)> save_;
  bool renames_ = false;  // A rename, or an attempt to undo one, is under way.
  std::unique_ptr<Timer> rename_timer_;
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim

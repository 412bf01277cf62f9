// LifecycleDriver is the shell of the lifecycle cores (lifecycle/core.h). It feeds each container's
// core, carries out the core's effects in order, and runs its timer. It decides nothing itself.
//
// At most one thread drives a container at a time, and that thread holds the container's turn. A
// client's own thread drives until the client has its reply, so a start needs no other thread.
// Whatever is left, and whatever no client asked for, runs on the crew. Once the daemon is
// stopping, the effects are dropped as in a crash, and all clients get an error.
//
// Thread rule: any thread, with the table's lock free. The callers of request() and call() hold no
// turn. LifecycleQueue::mutex is the innermost lock of the runtime, and no effect runs under it.
#pragma once

#include <stop_token>
#include <utility>

#include "base/runtime/crew.h"
#include "containers/engine/container_endpoints.h"
#include "containers/engine/container_storage.h"
#include "containers/engine/task_steps.h"
#include "containers/exec/health_probes.h"
#include "containers/table/container.h"

namespace shoal::worker {

class LifecycleDriver {
 public:
  struct Executors {
    RecordStore& records;
    ContainerStorage& storage;
    TaskSteps& tasks;
    ContainerEndpoints& endpoints;
    HealthProbes& probes;
  };

  LifecycleDriver(const RuntimePlaces& places, Containerd& client, ContainerTable& table,
                  const Executors& executors, Crew& crew, std::stop_token stopping)
      : places_(places),
        containerd_(client),
        table_(table),
        executors_(executors),
        crew_(crew),
        stopping_(std::move(stopping)) {}

  // Returns once the core has the request. It may block while it carries out effects.
  void request(const ContainerPtr& of, lifecycle::Request::Command command, LifecycleClient client);
  // Blocks until the reply. `work` is that of LifecycleClient.
  Status call(const ContainerPtr& of, lifecycle::Request::Command command,
              LifecycleClient::Work work = {});
  // These two do not block.
  void post(const ContainerPtr& of, lifecycle::Input input);
  void reconfigure(const ContainerPtr& of);  // after a change of the spec
  // Answers the remaining clients. Call it after the stop has been requested.
  void stop();

 private:
  lifecycle::Moment observe() const;
  bool feed(const ContainerPtr& of, lifecycle::Input input);
  void collect(const ContainerPtr& of, Instant now);
  void on_timer(const ContainerPtr& of, Instant deadline);
  void drive(const ContainerPtr& of, lifecycle::ClientId until = lifecycle::kNoClient);
  void drive_later(const ContainerPtr& of);
  void review_sharers(const ContainerPtr& of);

  void carry_out(const ContainerPtr& of, const lifecycle::Step& step);
  void carry_out(const ContainerPtr& of, const lifecycle::Publish& change);
  void carry_out(const ContainerPtr& of, const lifecycle::Watch& watch);
  void carry_out(const ContainerPtr& of, const lifecycle::Probe& probe);
  static void carry_out(const ContainerPtr& of, const lifecycle::Reply& reply);
  Status execute(const ContainerPtr& of, const lifecycle::Step& step, lifecycle::StepDone& done);

  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  const Executors executors_;
  Crew& crew_;
  const std::stop_token stopping_;
};

}  // namespace shoal::worker

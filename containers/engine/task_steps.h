// TaskSteps carries out the steps of the lifecycle that concern containerd's task, which is one run
// of a container. lifecycle/messages.h says what each step means.
//
// Thread rule: any thread, with the container's turn held and the table's lock free. The calls
// block.
#pragma once

#include <cstdint>

#include "containers/endpoints/container_links.h"
#include "containers/engine/container_host.h"
#include "containers/engine/record_store.h"
#include "containers/exec/container_streams.h"
#include "containers/writers/writer_guard.h"

namespace shoal::worker {

lifecycle::Task lifecycle_task_of(const containerd::Process& process);

class TaskSteps {
 public:
  TaskSteps(const RuntimePlaces& places, Containerd& client, ContainerTable& table,
            RecordStore& records, ContainerHost& host, ContainerLinks& links,
            ContainerVolumes& volumes, ContainerStreams& streams, WriterGuard& writers)
      : places_(places),
        containerd_(client),
        table_(table),
        records_(records),
        host_(host),
        links_(links),
        volumes_(volumes),
        streams_(streams),
        writers_(writers) {}

  Status prepare(const ContainerPtr& of);
  Result<uint32_t> create(const ContainerPtr& of);  // It returns the pid.
  Status start(const ContainerPtr& of, uint32_t pid);
  Status freeze(const ContainerPtr& of, bool paused);
  Result<lifecycle::Task> inspect(const ContainerPtr& of);
  Status remove(const ContainerPtr& of);  // It logs its error too.
  void release(const ContainerPtr& of, bool start_failed);

 private:
  Status check_owners(const ContainerPtr& of);
  Status use_space(const ContainerPtr& of);

  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  RecordStore& records_;
  ContainerHost& host_;
  ContainerLinks& links_;
  ContainerVolumes& volumes_;
  ContainerStreams& streams_;
  WriterGuard& writers_;
};

}  // namespace shoal::worker

// WriterGuard gathers the facts for writer_rules.h before each start of a container. It does no I/O
// for a container without writable storage, or for one that belongs to neither Compose nor a task.
//
// A container counts as running from before its own check. Of two concurrent starts, at least one
// therefore sees the other.
//
// Thread rule: any thread, with the table's lock free. The calls block.
#pragma once

#include <utility>

#include "containers/table/container_table.h"
#include "containers/writers/service_lookup.h"

namespace shoal::worker {

class Containerd;
class Images;
class Volumes;
struct StorageWriter;

class WriterGuard {
 public:
  WriterGuard(ServiceLookup services, Containerd& client, ContainerTable& table, Images& images,
              const Volumes& volumes)
      : services_(std::move(services)),
        containerd_(client),
        table_(table),
        images_(images),
        volumes_(volumes) {}

  // After a success, further calls succeed until release().
  Status admit(const ContainerPtr& of);
  // Call it when the container's start has failed, or its process has exited.
  void release(const ContainerPtr& of);

 private:
  Status check(const ContainerPtr& of, StorageWriter starting);
  Status check_deployed(const ContainerPtr& of, const StorageWriter& starting,
                        const ServiceLookup::Service& service);
  void locate_storage(const ContainerPtr& of, uint32_t pid, StorageWriter& writer) const;

  const ServiceLookup services_;
  Containerd& containerd_;
  ContainerTable& table_;
  Images& images_;
  const Volumes& volumes_;
};

}  // namespace shoal::worker

// ContainerStorage creates and removes what a container has for its whole life: its directory, its
// snapshot, its anonymous volumes and containerd's record. leftovers.h gives the order.
//
// Thread rule: any thread, with the container's turn held and the table's lock free. The calls
// block.
#pragma once

#include <optional>

#include "containers/engine/container_host.h"
#include "containers/engine/record_store.h"
#include "containers/exec/container_streams.h"
#include "containers/exec/execs.h"
#include "containers/images/images.h"
#include "containers/logs/container_logs.h"

namespace shoal::worker {

class ContainerStorage {
 public:
  ContainerStorage(const RuntimePlaces& places, Containerd& client, ContainerTable& table,
                   RecordStore& records, ContainerHost& host, ContainerVolumes& volumes,
                   ContainerStreams& streams, Execs& execs, ContainerLogs& logs)
      : places_(places),
        containerd_(client),
        table_(table),
        records_(records),
        host_(host),
        volumes_(volumes),
        streams_(streams),
        execs_(execs),
        logs_(logs) {}

  Status make(const ContainerPtr& of, const Images::Found& image);

  // The steps of a removal, in this order. The first two log their errors too.
  Status remove_snapshot(const ContainerPtr& of, std::optional<bool> with_volumes);
  Status delete_record(const ContainerPtr& of);
  void forget(const ContainerPtr& of);

 private:
  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  RecordStore& records_;
  ContainerHost& host_;
  ContainerVolumes& volumes_;
  ContainerStreams& streams_;
  Execs& execs_;
  ContainerLogs& logs_;
};

}  // namespace shoal::worker

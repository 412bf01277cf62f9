// ContainerEndpoints connects containers to their networks and disconnects them. It keeps the
// endpoints and their leases in the container's record. Unless a method says otherwise, its caller
// saves the record.
//
// Thread rule: any thread, with the container's turn held and the table's lock free. The calls
// block.
#pragma once

#include <chrono>
#include <vector>

#include "containers/endpoints/container_attachments.h"
#include "containers/engine/record_store.h"
#include "containers/spec/places.h"

namespace shoal::worker {

class ContainerEndpoints {
 public:
  ContainerEndpoints(const RuntimePlaces& places, ContainerTable& table,
                     const NetworkCalls& networks, RecordStore& records)
      : places_(places), table_(table), networks_(networks), records_(records) {}

  // After a failure, the record lists the endpoints that detach_all() must remove.
  // A start is `automatic` if the restart policy makes it.
  Status attach_all(const ContainerPtr& of, uint32_t pid, bool automatic);
  void detach_all(const ContainerPtr& of);
  // These two are the lifecycle's steps kReleaseLeases and kReviewNetworks. They may save the
  // record.
  Status release_leases(const ContainerPtr& of);
  Status review(const ContainerPtr& of);
  // Finds the endpoints of a container whose daemon was killed before it had saved the start.
  Status recover(const ContainerPtr& of);

  // These two change which networks the container is on, for its next starts too.
  Result<control::AttachResponse> connect(const ContainerPtr& of,
                                          const control::AttachRequest& request,
                                          std::chrono::system_clock::time_point deadline);
  Result<control::DetachResponse> disconnect(const ContainerPtr& of,
                                             const control::DetachRequest& request);

 private:
  Status link_names(const ContainerPtr& of, uint32_t pid) const;
  // If the container stays off `network`, the result has the endpoint that it lost.
  Result<control::AttachResponse> attach(const ContainerPtr& of, const std::string& network,
                                         control::AttachRequest request, bool automatic,
                                         std::chrono::system_clock::time_point deadline);
  // Returns false if it must be tried again.
  bool reconnect(const ContainerPtr& of, size_t index, const NetworkId& network);
  void forget_lease(const ContainerPtr& of, const std::string& network);
  Status set_shares(const ContainerPtr& of, const std::vector<containers::Attachment>& shared,
                    const containers::Container& before);
  // Moves the ports and "host-gateway" to the endpoints that should have them now.
  void reshare(const ContainerPtr& of, const containers::Container& before);
  void hand_ports_over(const containers::Container& record, size_t leaving);
  void note_networks(const ContainerPtr& of);

  const RuntimePlaces& places_;
  ContainerTable& table_;
  const NetworkCalls& networks_;
  RecordStore& records_;
};

}  // namespace shoal::worker

// ContainerEndpoints connects containers to their networks and disconnects them. It keeps the
// endpoints in the container's record, and leaves saving the record to its caller.
//
// Thread rule: any thread, with the container's turn held and the table's lock free. The calls
// block.
#pragma once

#include <chrono>
#include <vector>

#include "worker/runtime/containerd/record_store.h"
#include "worker/runtime/places.h"

namespace shoal::worker {

class ContainerEndpoints {
 public:
  ContainerEndpoints(const RuntimePlaces& places, ContainerTable& table,
                     const NetworkCalls& networks, RecordStore& records)
      : places_(places), table_(table), networks_(networks), records_(records) {}

  // After a failure, the record lists the endpoints that detach_all() must release.
  Status attach_all(const ContainerPtr& of, uint32_t pid);
  void detach_all(const ContainerPtr& of);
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
  std::vector<containers::Attachment> share_out(std::vector<containers::Attachment> all,
                                                bool has_run, bool ranked);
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

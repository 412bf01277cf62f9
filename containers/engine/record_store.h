// RecordStore keeps a container's record in step with its lifecycle core. It shows the core's state
// to clients, and saves the record in containerd.
//
// Thread rule: any thread, with the container's turn held and the table's lock free.
#pragma once

#include <stop_token>
#include <utility>
#include <vector>

#include "containers/containerd/containerd.h"
#include "containers/endpoints/fixed_addresses.h"
#include "containers/endpoints/lost_network_warnings.h"
#include "containers/lifecycle/messages.h"
#include "containers/network/network_calls.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

// The core's view of a record. The caller holds the table's lock, or is the record's only user.
lifecycle::Settings lifecycle_settings_of(const Container& container);
lifecycle::State lifecycle_state_of(const containers::ContainerStatus& status);
void write_lifecycle_state(const lifecycle::State& state, containers::ContainerStatus& status);

class RecordStore {
 public:
  RecordStore(Containerd& client, ContainerTable& table, const NetworkCalls& networks,
              std::stop_token stopping)
      : containerd_(client), table_(table), networks_(networks), stopping_(std::move(stopping)) {}

  void publish(const ContainerPtr& of, const lifecycle::Publish& change);
  Status save(const ContainerPtr& of);  // It blocks, and logs its error too.
  // Tells the networks which names and addresses the container needs, also while it is stopped.
  // Unlike the other methods, it is called with the table's lock held.
  void report_claims(const Container& container);
  // Reports the fixed addresses of an earlier daemon's containers, before any of them starts.
  void report_stored(const std::vector<containerd::Container>& records);

 private:
  Containerd& containerd_;
  ContainerTable& table_;
  const NetworkCalls& networks_;
  const std::stop_token stopping_;
  FixedAddresses fixed_;      // guarded by the table's lock
  LostNetworkWarnings lost_;  // likewise
};

}  // namespace shoal::worker

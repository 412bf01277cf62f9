// StorageSteps does the work of the calls in proto/agent_storage.proto, which describes each step.
//
// A copy arrives beside its destination, and is renamed into place only when it is verified and
// marked. Files at the destination are set aside. Only a copy that was never installed is deleted.
//
// Thread rule: any thread that may block. The caller runs one step at a time for each storage.
#pragma once

#include <atomic>
#include <cstdint>
#include <stop_token>
#include <string>

#include "base/runtime/node_streams.h"
#include "proto/agent_storage.pb.h"

namespace shoal::worker {
class ContainerTable;
class ContainerVolumes;
}  // namespace shoal::worker

namespace shoal::node {

struct StorageChannel;
struct StoragePlace;

class StorageSteps {
 public:
  static constexpr std::chrono::minutes kPeerWait{1};

  struct Call {
    const agent::StorageStep& step;
    agent::StorageProgress& response;
    std::atomic<uint64_t>& bytes;
    std::stop_token stop;
  };

  // The arguments outlive the object.
  StorageSteps(worker::ContainerVolumes& volumes, const worker::ContainerTable& table,
               NodeStreams& streams)
      : volumes_(volumes), table_(table), streams_(streams) {}

  Result<agent::StorageReport> examine(const std::string& name, const std::stop_token& stop) const;

  Status send(const Call& call) const;
  Status receive(const Call& call) const;
  Status install(const Call& call) const;
  Status mark(const Call& call) const;
  Status unmark(const Call& call) const;
  Status discard(const Call& call) const;

 private:
  using Item = agent::StorageStep::Item;

  Result<StoragePlace> locate(const std::string& name) const;
  Status add_writers(const StoragePlace& place, agent::StorageReport& report) const;
  // Returns the fingerprint of a writable item, or fails if it must not be sent.
  Result<std::string> check_original(const Item& item, const std::stop_token& stop) const;
  Status send_item(const Item& item, const StorageChannel& channel) const;
  Status receive_item(const Item& item, const std::string& move,
                      const StorageChannel& channel) const;
  Status install_item(const Item& item, const Call& call) const;

  worker::ContainerVolumes& volumes_;
  const worker::ContainerTable& table_;
  NodeStreams& streams_;
};

}  // namespace shoal::node

// ContainerRenamer renames containers.
//
// The endpoints of a running container get the new name first, because a network may refuse it. The
// record is marked as `renaming` before that. If the rename fails or the daemon is killed, the mark
// makes restore_endpoint_names() give all endpoints the record's name again.
//
// Thread rule: any thread. rename() blocks.
#pragma once

#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "containers/engine/lifecycle_driver.h"
#include "proto/container_control.pb.h"

namespace shoal::worker {

class ContainerRenamer {
 public:
  ContainerRenamer(Containerd& client, ContainerTable& table, const NetworkCalls& networks,
                   RecordStore& records, LifecycleDriver& driver, Crew& crew,
                   std::stop_token stopping)
      : containerd_(client),
        table_(table),
        networks_(networks),
        records_(records),
        driver_(driver),
        crew_(crew),
        stopping_(std::move(stopping)) {}

  Result<containers::RenameResponse> rename(const containers::RenameRequest& request);
  void restore_endpoint_names_later(const ContainerPtr& of, Duration waited = {});

 private:
  Status rename_now(const ContainerPtr& of, const std::string& name, std::string& old_name,
                    std::vector<ContainerPtr>& dependents);
  void follow_rename(const ContainerPtr& dependent, const std::string& id, const std::string& from,
                     const std::string& to);
  void restore_endpoint_names(const ContainerPtr& of, Duration waited = {});

  Containerd& containerd_;
  ContainerTable& table_;
  const NetworkCalls& networks_;
  RecordStore& records_;
  LifecycleDriver& driver_;
  Crew& crew_;
  const std::stop_token stopping_;
};

}  // namespace shoal::worker

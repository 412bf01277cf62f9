// Execs serves the exec calls of users. It records each exec in an ExecTable, from its creation
// until after its exit, and has ExecProcesses run it.
//
// Thread rule: any thread. The calls block. The table's lock guards the ExecTable, so that an
// exec's events are in order with its container's.
#pragma once

#include <string>
#include <vector>

#include "containers/exec/exec_processes.h"
#include "containers/exec/exec_table.h"
#include "containers/spec/places.h"
#include "proto/streams.pb.h"

namespace shoal::worker {

class Execs {
 public:
  Execs(const RuntimePlaces& places, Containerd& client, ContainerTable& table, Crew& crew)
      : places_(places),
        containerd_(client),
        table_(table),
        processes_(client, table, exec_table_, crew) {}

  // An exec is created, prepared and started, in this order. exec() does the first two steps.
  Result<streams::CreateExecResponse> create(const streams::CreateExecRequest& request);
  // Like create(), with the ID that `exec` already has.
  Status add(streams::Exec exec);
  Result<streams::PrepareExecResponse> prepare(const streams::PrepareExecRequest& request);
  Result<containers::ExecResponse> exec(const containers::ExecRequest& request);
  Result<containers::StartExecResponse> start(const containers::StartExecRequest& request);
  Result<streams::InspectExecResponse> inspect(const streams::InspectExecRequest& request);
  Result<streams::ResizeExecResponse> resize(const streams::ResizeExecRequest& request);

  // The caller of these two holds the table's lock.
  std::vector<std::string> unfinished(const std::string& container) const {
    return exec_table_.unfinished(container);
  }
  void remove_container(const std::string& container) { exec_table_.remove_container(container); }

  ExecProcesses& processes() { return processes_; }

 private:
  Result<ContainerPtr> exec_target(const std::string& reference);
  Status claim_exec(const streams::PrepareExecRequest& request,
                    streams::PrepareExecResponse& response);

  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  ExecTable exec_table_;
  ExecProcesses processes_;
};

}  // namespace shoal::worker

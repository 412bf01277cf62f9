// ContainerStreams connects clients to the input and output of a container's first process
// (logs/log_pipes.h). It also closes the input and resizes the terminal of any process.
//
// Thread rule: any thread, with the table's lock free. The calls block. A container's turn guards
// its pipes and Container::closed_input.
#pragma once

#include "containers/exec/exec_processes.h"
#include "containers/spec/places.h"
#include "proto/streams.pb.h"

namespace shoal::worker {

class ContainerStreams {
 public:
  ContainerStreams(const RuntimePlaces& places, Containerd& client, ContainerTable& table,
                   ExecProcesses& processes)
      : places_(places), containerd_(client), table_(table), processes_(processes) {}

  Result<containers::AttachResponse> attach(const containers::AttachRequest& request);
  // Unlike attach(), it accepts a container that does not run.
  Result<streams::OpenAttachResponse> open_attach(const streams::OpenAttachRequest& request);
  Result<streams::CloseAttachResponse> close_attach(const streams::CloseAttachRequest& request);
  Result<containers::CloseInputResponse> close_input(const containers::CloseInputRequest& request);
  Result<containers::ResizeResponse> resize(const containers::ResizeRequest& request);

  // The caller of the remaining methods holds the turn.
  Result<containers::AttachResponse> add_client(const ContainerPtr& of);
  // Creates the pipes of the task that `request` will create, and names them in `request`.
  Status connect(const ContainerPtr& of, containerd::CreateTaskRequest& request);
  // Between the task's creation and its start. Sets the size of the terminal.
  Status before_start(const ContainerPtr& of);
  // Closes the input if a client ended it before the start.
  void after_start(const ContainerPtr& of);
  // After the task has been deleted. Clients read what is left in their pipes, and then see the
  // end. The next run gets new pipes, so that an old client cannot affect it.
  void hang_up_clients(const ContainerPtr& of);

 private:
  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  ExecProcesses& processes_;
};

}  // namespace shoal::worker

// The handlers of this folder's routes, and what they share.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "api/docker/exchange.h"
#include "proto/streams.pb.h"

namespace shoal::api::docker {

// attach.cc
Status attach_to_container(Exchange& exchange);
Status resize_container_terminal(Exchange& exchange);
// Reads the query's `h` and `w`.
Result<streams::TerminalSize> terminal_size_of(const Exchange& exchange);
// Returns a function for Relay::Options::end_input. `exec` is empty for the container itself.
std::function<void(std::shared_ptr<const void>)> input_closer(rpc::Handler& backend,
                                                              const std::string& container,
                                                              const std::string& exec);

// Sends CloseAttach when the handler returns, for whatever reason.
class AttachGuard {
 public:
  explicit AttachGuard(rpc::Handler& backend) : backend_(backend) {}
  ~AttachGuard();
  AttachGuard(const AttachGuard&) = delete;
  AttachGuard& operator=(const AttachGuard&) = delete;

  streams::CloseAttachRequest request;

 private:
  rpc::Handler& backend_;
};

// exec.cc
Status create_container_exec(Exchange& exchange);
Status start_container_exec(Exchange& exchange);
Status resize_container_exec(Exchange& exchange);
Status inspect_container_exec(Exchange& exchange);

// logs.cc
Status send_container_logs(Exchange& exchange);

// wait.cc
Status wait_for_container(Exchange& exchange);

}  // namespace shoal::api::docker

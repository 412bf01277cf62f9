// LogFetch: control.Cluster's ServiceLogs, as this manager reads it from the leader. It holds
// itself until gRPC is done with it.
#pragma once

#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/client_callback.h>

#include <functional>
#include <memory>

#include "base/runtime/strand.h"
#include "base/types/result.h"
#include "proto/control.pb.h"

namespace shoal::manager {

// Thread rule: the strand owns it.
class LogFetch final : public grpc::ClientReadReactor<shoal::control::ServiceLogsResponse> {
 public:
  struct Events {
    std::function<void(shoal::control::ServiceLogsResponse)> take;
    std::function<void(const Status&)> end;  // the last
  };
  static std::shared_ptr<LogFetch> open(Strand& strand,
                                        const std::shared_ptr<grpc::Channel>& channel,
                                        const shoal::control::ServiceLogsRequest& request,
                                        Events events);
  // The last piece was taken: the next may come.
  void next();
  // No event follows.
  void cancel();

  void OnReadDone(bool ok) override;
  void OnDone(const grpc::Status& status) override;

 private:
  LogFetch(Strand& strand, const shoal::control::ServiceLogsRequest& request, Events events)
      : strand_(strand), request_(request), events_(std::move(events)) {}
  void read_done(bool ok);

  Strand& strand_;
  const shoal::control::ServiceLogsRequest request_;
  Events events_;  // none when it was cancelled
  std::shared_ptr<grpc::Channel> channel_;
  grpc::ClientContext context_;
  shoal::control::ServiceLogsResponse incoming_;
  std::shared_ptr<LogFetch> keep_;  // until OnDone
  bool reading_ = true;
  bool holds_ = true;  // gRPC waits for the last read
};

}  // namespace shoal::manager

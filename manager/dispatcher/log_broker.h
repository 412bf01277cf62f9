// LogBroker: the shell of LogBook: brings what nodes send of their tasks' logs to who reads them.
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/log_source.h"
#include "manager/api/replica.h"
#include "manager/dispatcher/log_book.h"
#include "proto/dispatch.pb.h"

namespace shoal::manager {

class LogBroker final : public LogSource {
 public:
  // `send`: tells a node; false when it has no session.
  LogBroker(Strand& strand, Clock& clock, Replica& replica,
            std::function<bool(const NodeId&, ReadLogs)> send);

  Result<ReaderId> read_logs(const shoal::control::ServiceLogsRequest& request,
                             Reader reader) override;
  void stop_reading(ReaderId reader) override;

  // `done` once, when `node` may send the next piece.
  void receive(const NodeId& node, const dispatch::SendLogsRequest& request,
               std::function<void(const Status&)> done);

  void applied(const std::vector<Change>& changes);
  void store_replaced();
  // Ends all readers.
  void clear(const Error& reason);

 private:
  void turn();
  void turn_soon();
  void tell(const LogBook::News& news);

  Strand& strand_;
  Clock& clock_;
  Replica& replica_;
  const std::function<bool(const NodeId&, ReadLogs)> send_;
  LogBook book_;
  std::map<ReaderId, Reader> readers_;
  std::unique_ptr<Timer> timer_;
  bool turn_pending_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager

// TaskLogs: sends the managers what tasks of this node wrote, when they ask for it.
//
// Each request is a subscription of its own: it reads the logs of its tasks, lines in the order of
// their time, and sends them in pieces, the next one when the last was taken. So one piece at a
// time is on its way for each reader, beside what else the managers are told. A subscription ends
// with the containers, or when nobody reads any more.
//
// Thread rule: the strand owns it. Reading blocks, and is done by the containers' crew;
// `containers` and the strand outlive it.
#pragma once

#include <functional>
#include <memory>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "containers/engine/containers.h"
#include "proto/dispatch.pb.h"
#include "worker/session/messages.h"

namespace shoal::worker {

class TaskLogs {
 public:
  static constexpr size_t kPieceBytes = 64U << 10;  // about
  static constexpr Duration kLookAgain = std::chrono::milliseconds(100);
  // Managers wait four times as long for a word (manager/dispatcher/log_book.h).
  static constexpr Duration kSignOfLife = std::chrono::seconds(2);
  // Sends one piece; `done` on the strand, when the next may come.
  using Send = std::function<void(dispatch::SendLogsRequest, std::function<void(Status)> done)>;

  // `make_send` is called once for each subscription.
  TaskLogs(Containers& containers, Strand& strand, std::function<Send()> make_send)
      : containers_(containers), strand_(strand), make_send_(std::move(make_send)) {}

  void read(ReadLogs asked);

 private:
  class Subscription;
  struct Look;

  void send(const std::shared_ptr<Subscription>& subscription, dispatch::SendLogsRequest piece);
  void read_next(const std::shared_ptr<Subscription>& subscription);

  Containers& containers_;
  Strand& strand_;
  const std::function<Send()> make_send_;
  Lifetime lifetime_;
};

}  // namespace shoal::worker

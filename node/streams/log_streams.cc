#include "node/streams/log_streams.h"

#include "node/streams/stream_hub.h"
#include "worker/tasks/task_logs.h"

namespace shoal::node {

struct LogStreams::Subscription {
  bool has_tried = false;
  std::shared_ptr<Place> place;
  NodeStreamPtr stream;  // On the sending node, only the strand sets it.
};

bool LogStreams::reserve(Subscription& subscription) const {
  if (static_cast<size_t>(places_.use_count()) <= kMaxStreams) subscription.place = places_;
  return subscription.place != nullptr;
}

LogStreams::Send LogStreams::wrap(Send by_session) {
  return
      [this, by_session = std::move(by_session), subscription = std::make_shared<Subscription>()](
          dispatch::SendLogsRequest chunk, Done done) {
        if (subscription->stream) return send(subscription, chunk, std::move(done));
        const bool has_backlog =
            !chunk.last() && chunk.ByteSizeLong() >= worker::TaskLogs::kPieceBytes / 2;
        if (has_backlog && !subscription->has_tried && reserve(*subscription)) open(subscription);
        by_session(std::move(chunk), std::move(done));
      };
}

void LogStreams::open(const SubscriptionPtr& subscription) {
  subscription->has_tried = true;
  threads_.post([this, subscription] {
    strand_.post([subscription, opened = ports_.connect()] {
      if (opened) {
        subscription->stream = *opened;
      } else {
        subscription->place = nullptr;
      }
    });
  });
}

void LogStreams::send(const SubscriptionPtr& subscription, const dispatch::SendLogsRequest& chunk,
                      Done done) {
  threads_.post([this, subscription, bytes = chunk.SerializeAsString(), last = chunk.last(),
                 done = std::move(done)] {
    const Status sent = subscription->stream->send(bytes, std::nullopt);
    // The kernel would not keep the rest of a closed connection for a reader that pauses.
    if (sent && last) (void)subscription->stream->receive(std::nullopt);
    strand_.post([done, sent] { done(sent); });
  });
}

void LogStreams::serve(const manager::Caller& node, NodeStreamPtr stream) {
  const auto subscription = std::make_shared<Subscription>();
  subscription->stream = std::move(stream);
  if (reserve(*subscription) && StreamHub::confirm(*subscription->stream)) {
    receive(node, subscription);
  }
}

// The stream closes when no further step holds the subscription.
void LogStreams::receive(const manager::Caller& node, const SubscriptionPtr& subscription) {
  threads_.post([this, node, subscription] {
    // The node may still have a chunk on the session, which waits for a slow reader.
    const Result<std::string> bytes = subscription->stream->receive(std::nullopt);
    dispatch::SendLogsRequest chunk;
    if (!bytes || !chunk.ParseFromString(*bytes)) return;
    Done next = [this, node, subscription, last = chunk.last()](const Status& taken) {
      if (taken && !last) receive(node, subscription);
    };
    strand_.post([this, node, chunk = std::move(chunk), next = std::move(next)] {
      ports_.deliver(node, chunk, next);
    });
  });
}

}  // namespace shoal::node

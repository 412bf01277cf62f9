// EventStreams sends the events of an EventLog to the readers of WatchEvents.
//
// One thread serves all readers, and starts with the first one. Each reader has at most one message
// on its way. A reader whose next event has left the log is cut off with kResourceExhausted.
//
// Thread rule: any thread.
#pragma once

#include <list>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>

#include "api/backend/routes.h"
#include "base/runtime/event_log.h"

namespace shoal::api {

class EventStreams {
 public:
  // Each event is filtered once for each reader.
  static constexpr size_t kMaxReaders = 1024;

  // All streams end with an error when `stopping` is set. `log` must outlive the streams.
  EventStreams(events::EventLog& log, std::stop_token stopping)
      : log_(log), stopping_(std::move(stopping)) {}

  void open(const events::WatchRequest& request, const StreamPtr& stream);

 private:
  class Reader;

  Status admit(const events::WatchRequest& request, const StreamPtr& stream);
  void run(const std::stop_token& destroyed);

  events::EventLog& log_;
  const std::stop_token stopping_;
  std::mutex mutex_;  // guards all below
  std::list<std::shared_ptr<Reader>> readers_;
  bool closed_ = false;
  std::jthread thread_;  // It comes last, because it uses all other members.
};

// Serves WatchEvents from the log of this process.
void add_event_routes(Routes& routes, std::stop_token stopping);

}  // namespace shoal::api

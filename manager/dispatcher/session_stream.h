// SessionStream is the manager's end of one worker's stream. A subclass moves the bytes.
//
// The next message is read only when the strand asks for it, so a worker cannot fill the memory. A
// batch is written message by message and then reported, and the dispatcher sends the next batch
// only after that. A heartbeat that needs no answer does not wake the strand: its time is kept
// until take_heard() is called.
//
// Thread rule: any thread may call it. The mutex guards everything that is not const or atomic.
#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/ports/ports.h"
#include "proto/dispatch.pb.h"

namespace shoal::manager {

class SessionStream {
 public:
  // These are called on the transport's threads.
  struct Events {
    std::function<void(const dispatch::WorkerMessage&)> message;
    std::function<void()> written;
    std::function<void()> over;
  };

  virtual ~SessionStream() = default;

  // Treats quiet heartbeats like other messages. Call it before the first read().
  void report_quiet_heartbeats() { reports_quiet_ = true; }
  // Asks for the next message.
  void read();
  // Returns when the newest quiet heartbeat arrived, if one has since the last call.
  std::optional<Instant> take_heard();
  // `batch` must not be empty, and the batch before must have been reported as written.
  void write(std::vector<grpc::ByteBuffer> batch);
  // Queues a message that is written only while no batch waits. Returns false if the stream has
  // ended or too many such messages wait.
  bool write_when_idle(const dispatch::ManagerMessage& message);
  // Ends the stream. `leader` may be empty. With `stuck`, the write in progress is abandoned.
  void finish(grpc::Status status, const std::string& leader, bool stuck);

 protected:
  SessionStream(Clock& clock, Events events) : clock_(clock), events_(std::move(events)) {}

  // The transport reports these events. on_done() is the last one.
  void on_read(bool ok);
  void on_written(bool ok);
  void on_cancel();
  void on_done();

 private:
  // These are called with the mutex held, so they must not report an event before they return. At
  // most one read and one write are in progress, and no write is when send_status() is called.
  virtual void start_read(grpc::ByteBuffer& message) = 0;
  virtual void start_write(const grpc::ByteBuffer& message) = 0;
  virtual void name_leader(const std::string& address) = 0;
  virtual void cancel() = 0;
  virtual void send_status(const grpc::Status& status) = 0;

  void finish_locked(grpc::Status status);
  void write_next_locked();

  static constexpr size_t kMaxIdleMessages = 256;
  enum class Writing : uint8_t { kNothing, kBatch, kIdleMessage };

  Clock& clock_;
  const Events events_;
  std::atomic<bool> reports_quiet_ = false;
  std::mutex mutex_;
  grpc::ByteBuffer incoming_;
  std::deque<grpc::ByteBuffer> queue_;
  std::deque<grpc::ByteBuffer> idle_queue_;
  Writing writing_ = Writing::kNothing;  // the queue whose front is being written
  std::optional<grpc::Status> status_;   // It is sent once no write is in progress.
  std::optional<Instant> heard_;
  bool finished_ = false;
  bool done_ = false;
};

}  // namespace shoal::manager

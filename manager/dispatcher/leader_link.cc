#include "manager/dispatcher/leader_link.h"

namespace shoal::manager {

void LeaderStream::open(Events events) {
  self_ = shared_from_this();
  events_ = std::move(events);
  start();
  read();
}

void LeaderStream::read() {
  if (!released_) start_read(in_);
}

void LeaderStream::write(const dispatch::WorkerMessage& message) {
  if (released_) return;
  out_ = message;
  start_write(out_);
}

void LeaderStream::close() {
  closed_ = true;
  cancel();
  release_once();
}

void LeaderStream::release_once() {
  if (!std::exchange(released_, true)) release();
}

void LeaderStream::on_read(bool ok) {
  post_([self = self_, ok] {
    if (!ok) return self->release_once();
    if (!self->closed_) self->events_.message(self->in_);
  });
}

void LeaderStream::on_written(bool ok) {
  if (!ok) return;  // The next read fails too.
  post_([self = self_] {
    if (!self->closed_) self->events_.written();
  });
}

void LeaderStream::on_done(const grpc::Status& status) {
  const std::shared_ptr<LeaderStream> self = std::move(self_);
  post_([self, status] {
    if (!self->closed_) self->events_.over(status);
  });
}

}  // namespace shoal::manager

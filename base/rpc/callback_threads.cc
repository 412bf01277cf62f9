#include "base/rpc/callback_threads.h"

#include <grpc/grpc.h>
#include <grpc/support/cpu.h>
#include <grpcpp/create_channel.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>

#include "base/runtime/allocation_cache.h"

namespace shoal {
namespace callback_queue {

// gRPC has no public way to its queue. Naming a private member is allowed in an explicit
// instantiation ([temp.spec.general]), and does not compile when the member is gone.
template <auto kTake, auto kRelease>
struct Access {
  friend grpc::CompletionQueue* take() { return kTake(); }
  friend void release(grpc::CompletionQueue* queue) { kRelease(queue); }
};
grpc::CompletionQueue* take();
void release(grpc::CompletionQueue* queue);
template struct Access<&grpc::CompletionQueue::CallbackAlternativeCQ,
                       &grpc::CompletionQueue::ReleaseCallbackAlternativeCQ>;

}  // namespace callback_queue

namespace {

// One of gRPC's is asleep for 100 ms at most. When none comes, this gRPC has fewer.
constexpr std::chrono::seconds kPatience{1};
constexpr std::chrono::milliseconds kCallAgain{10};

thread_local bool is_ours = false;

// As many as gRPC starts.
size_t thread_count() { return std::clamp(gpr_cpu_num_cores() / 2, 2U, 16U); }

struct Call {
  grpc::ClientContext context;
  grpc::Slice nothing;
  grpc::ByteBuffer request{&nothing, 1};
  grpc::ByteBuffer response;
};

}  // namespace

struct CallbackThreads::State {
  std::mutex mutex;
  std::condition_variable changed;
  size_t held = 0;
  size_t running = 0;
  bool stopping = false;  // ours
  bool released = false;  // gRPC's

  // What a call ends in. One of gRPC's threads that was not held at first is held here, also
  // during the stop, where it would otherwise take every call that is meant to wake ours.
  void arrive() {
    std::unique_lock lock(mutex);
    if (is_ours) return;
    ++held;
    changed.notify_all();
    changed.wait(lock, [this] { return released; });
  }
};

void keep_callback_queue() {
  static const grpc::CompletionQueue* const kept = callback_queue::take();
  (void)kept;
}

CallbackThreads::CallbackThreads()
    : queue_(callback_queue::take()),
      stub_(grpc::CreateChannel("", nullptr)),
      state_(std::make_shared<State>()) {
  keep_callback_queue();
  const size_t count = thread_count();
  std::unique_lock lock(state_->mutex);
  for (size_t held = 1; held <= count; ++held) {
    lock.unlock();
    call();
    lock.lock();
    if (!state_->changed.wait_for(lock, kPatience, [&] { return state_->held >= held; })) break;
  }
  state_->running = count;
  for (size_t i = 0; i < count; ++i) {
    threads_.emplace_back([this] { run(); });
    pthread_setname_np(threads_.back().native_handle(), "shoal-rpc");
  }
}

CallbackThreads::~CallbackThreads() {
  {
    std::unique_lock lock(state_->mutex);
    state_->stopping = true;
    // Each looks whether it shall stop after an event; no other thread takes events meanwhile.
    while (state_->running > 0) {
      lock.unlock();
      call();
      lock.lock();
      state_->changed.wait_for(lock, kCallAgain, [this] { return state_->running == 0; });
    }
  }
  for (std::thread& thread : threads_) thread.join();
  {
    const std::lock_guard lock(state_->mutex);
    state_->released = true;
    state_->changed.notify_all();
  }
  callback_queue::release(queue_);
}

void CallbackThreads::run() {
  is_ours = true;
  use_allocation_cache();
  const auto stopping = [this] {
    const std::lock_guard lock(state_->mutex);
    return state_->stopping;
  };
  while (!stopping()) {
    const grpc_event event =
        grpc_completion_queue_next(queue_->cq(), gpr_inf_future(GPR_CLOCK_REALTIME), nullptr);
    if (event.type != GRPC_OP_COMPLETE) break;
    auto* const functor = static_cast<grpc_completion_queue_functor*>(event.tag);
    functor->functor_run(functor, event.success);
  }
  const std::lock_guard lock(state_->mutex);
  --state_->running;
  state_->changed.notify_all();
}

void CallbackThreads::call() {
  const auto call = std::make_shared<Call>();
  stub_.UnaryCall(&call->context, "/shoal.CallbackThreads/Call", grpc::StubOptions(),
                  &call->request, &call->response,
                  [state = state_, call](const grpc::Status&) { state->arrive(); });
}

}  // namespace shoal

// Tells ThreadSanitizer that the completion of a gRPC operation happens before its event is read.
//
// Debian's gRPC is not instrumented. Without this ordering, every word of a response counts as a
// race, and suppressing those reports takes several seconds for each megabyte. The linker redirects
// each symbol that has a __wrap_ name here.
#include <grpc/grpc.h>

void tsan_release(void* address) asm("__tsan_release");
void tsan_acquire(void* address) asm("__tsan_acquire");

// gRPC installs no header for grpc_cq_end_op(), whose absl::Status is passed by address. The name
// is that of Debian 12. The reference is weak, so that other versions link without the ordering.
using EndOperation = void(grpc_completion_queue* queue, void* tag, void* status, void* done,
                          void* done_argument, void* storage, bool internal);
[[gnu::weak]] EndOperation real_end_operation asm(
    "__real__Z14grpc_cq_end_opP21grpc_completion_queuePvN4absl7debian36StatusE"
    "PFvS1_P18grpc_cq_completionES1_S6_b");
EndOperation end_operation asm(
    "__wrap__Z14grpc_cq_end_opP21grpc_completion_queuePvN4absl7debian36StatusE"
    "PFvS1_P18grpc_cq_completionES1_S6_b");
decltype(grpc_completion_queue_next) real_next_event asm("__real_grpc_completion_queue_next");
decltype(grpc_completion_queue_next) next_event asm("__wrap_grpc_completion_queue_next");

void end_operation(grpc_completion_queue* queue, void* tag, void* status, void* done,
                   void* done_argument, void* storage, bool internal) {
  tsan_release(queue);
  real_end_operation(queue, tag, status, done, done_argument, storage, internal);
}

grpc_event next_event(grpc_completion_queue* queue, gpr_timespec deadline, void* reserved) {
  const grpc_event event = real_next_event(queue, deadline, reserved);
  if (event.type == GRPC_OP_COMPLETE) tsan_acquire(queue);
  return event;
}

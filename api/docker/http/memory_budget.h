// MemoryBudget bounds the memory that all requests together may hold, and a Reservation is one
// request's share. Each request has a small allowance outside the budget, so clients that hold the
// whole budget cannot block ordinary requests.
//
// Thread rule: a Reservation grows on one thread, and may be destroyed on any.
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>

#include "base/types/result.h"

namespace shoal::api::docker {

struct MemoryBudget {
  static constexpr size_t kTotalBytes = 64U << 20;
  static constexpr size_t kAllowanceBytes = 64U << 10;

  std::atomic<size_t> used{0};
};

class Reservation {
 public:
  explicit Reservation(std::shared_ptr<MemoryBudget> budget) : budget_(std::move(budget)) {}
  ~Reservation() { budget_->used -= charge_for(bytes_); }
  Reservation(const Reservation&) = delete;
  Reservation& operator=(const Reservation&) = delete;

  Status grow(size_t bytes) {
    const size_t more = charge_for(bytes_ + bytes) - charge_for(bytes_);
    if (more > 0 && budget_->used.fetch_add(more) + more > MemoryBudget::kTotalBytes) {
      budget_->used -= more;
      return unavailable("too many large requests are in progress: try again later");
    }
    bytes_ += bytes;
    return ok_status();
  }

 private:
  static size_t charge_for(size_t bytes) {
    return bytes - std::min(bytes, MemoryBudget::kAllowanceBytes);
  }

  const std::shared_ptr<MemoryBudget> budget_;
  size_t bytes_ = 0;
};

}  // namespace shoal::api::docker

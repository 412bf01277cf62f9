// CopyReporter tells the leader which copies of data this node has: at the start of a session, when
// they have changed, and when the leader asks. An answer is always listed after its question.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "base/types/result.h"
#include "model/data_copy.h"

namespace shoal::dispatch {
class CopyReport;
}

namespace shoal::worker {

class CopyReporter {
 public:
  // Nothing announces a volume's first file, so the copies are listed at this interval.
  static constexpr Duration kInterval = std::chrono::seconds(2);
  // With thousands of volumes, the pause is this many times as long as the listing, up to a limit.
  static constexpr int kPauseFactor = 50;
  static constexpr Duration kMaxInterval = std::chrono::seconds(30);

  using Copies = std::vector<manager::DataCopy>;
  // It must not block. It calls its argument once, on any thread, with the copies in any order.
  using ListCopies = std::function<void(std::function<void(Result<Copies>)>)>;
  using Send = std::function<void(dispatch::CopyReport)>;

  CopyReporter(ListCopies list_copies, Send send, Strand& strand, Clock& clock);

  void on_session(bool active);
  void on_question(uint64_t question);

 private:
  void list();
  void listed(uint64_t session, uint64_t question, Result<Copies> found);

  const ListCopies list_;
  const Send send_;
  Strand& strand_;
  Clock& clock_;
  const std::unique_ptr<Timer> timer_;
  bool active_ = false;
  bool listing_ = false;
  Instant listing_since_;
  bool complained_ = false;  // about the last list
  uint64_t session_ = 0;
  // These belong to the current session.
  uint64_t question_ = 0;
  uint64_t answered_ = 0;
  std::optional<Copies> sent_;
  Lifetime lifetime_;
};

}  // namespace shoal::worker

#include "manager/liveness/eviction_brake.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

// Reads the time at the end of a held node's message, such as "2026-01-31T12:00:00Z".
std::optional<WallTime> end_of_hold(std::string_view message) {
  constexpr size_t kLength = 20;
  if (message.size() != std::string_view(kHeldPrefix).size() + kLength) return std::nullopt;
  const std::string_view time = message.substr(message.size() - kLength);
  bool valid = true;
  const auto field = [&](size_t at, size_t digits) {
    unsigned value = 0;
    const char* const end = time.data() + at + digits;
    valid = std::from_chars(time.data() + at, end, value).ptr == end && valid;
    return value;
  };
  const std::chrono::year_month_day date{std::chrono::year(static_cast<int>(field(0, 4))),
                                         std::chrono::month(field(5, 2)),
                                         std::chrono::day(field(8, 2))};
  const Duration of_day = std::chrono::hours(field(11, 2)) + std::chrono::minutes(field(14, 2)) +
                          std::chrono::seconds(field(17, 2));
  constexpr std::chrono::year kFirst{1970};
  constexpr std::chrono::year kLast{2200};
  if (!valid || !date.ok() || date.year() < kFirst || date.year() > kLast) return std::nullopt;
  return WallTime() + std::chrono::sys_days(date).time_since_epoch() + of_day;
}

}  // namespace

bool EvictionBrake::set_limit(Duration limit) {
  return std::exchange(limit_, limit) != limit && !missing_.empty();
}

void EvictionBrake::hold(const std::vector<NodeId>& nodes, Instant now) {
  if (limit_ == Duration::zero()) return;
  if (missing_.empty()) {
    began_ = last_return_ = now;
    began_on_wall_ = epoch_ + (now - Instant());
  }
  missing_.insert(nodes.begin(), nodes.end());
  most_are_back_ = false;
}

void EvictionBrake::resume(const NodeId& node, const std::string& message, Instant now) {
  if (missing_.empty()) {
    const WallTime wall = epoch_ + (now - Instant());
    // The earlier leader's clock may have been ahead of this one.
    began_on_wall_ = std::min(end_of_hold(message).value_or(wall) + -limit_, wall);
    began_ = now - (wall - began_on_wall_);
    last_return_ = now;
    most_are_back_ = false;
  }
  missing_.insert(node);
}

void EvictionBrake::returned(const NodeId& node, Instant when) {
  if (missing_.erase(node) != 0) last_return_ = std::max(last_return_, when);
}

Instant EvictionBrake::ends_at() const {
  if (missing_.empty()) return Instant::max();
  const Instant latest = began_ + limit_;
  return most_are_back_ ? std::min(latest, last_return_ + kHoldAfterReturn) : latest;
}

std::set<NodeId> EvictionBrake::release(Instant now) {
  return now < ends_at() ? std::set<NodeId>() : std::exchange(missing_, {});
}

std::string EvictionBrake::message() const {
  return message_with_time(kHeldPrefix, began_on_wall_ + limit_);
}

}  // namespace shoal::manager

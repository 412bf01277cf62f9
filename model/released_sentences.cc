#include "model/released_sentences.h"

#include <chrono>
#include <utility>

#include "base/types/number.h"
#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

using NodeSentence = std::pair<std::string_view, NodeCondition>;

constexpr NodeSentence kWholeSentences[] = {
    {"no session with the managers, although it still gossips", NodeCondition::kNoSession},
    {"the host is shutting down", NodeCondition::kShuttingDown},
    {"containerd is unreachable", NodeCondition::kNoRuntime},
    {"a disk does not answer", NodeCondition::kDiskStalled},
    {"containerd does not answer", NodeCondition::kRuntimeHung},
    {"a disk is full or read-only", NodeCondition::kDiskFull},
    {"the conntrack table is nearly full", NodeCondition::kConntrackFull},
    {"the neighbor table is too small", NodeCondition::kNeighborTableFull},
    {"the limit on open files is nearly reached", NodeCondition::kOpenFilesLimit},
    {"the limit on processes is nearly reached", NodeCondition::kProcessLimit},
};
constexpr NodeSentence kSentencesBeforeTime[] = {
    {"shoald is down, and its workloads are kept until ", NodeCondition::kDaemonDown},
    {"most nodes fell silent together, so its tasks are held until ", NodeCondition::kHeld},
};

// Reads a time such as "2026-01-31T12:00:00Z", or returns 0.
WallTime time_in_sentence(std::string_view time) {
  constexpr size_t kLength = 20;
  if (time.size() != kLength) return {};
  bool valid = true;
  const auto field = [&](size_t at, size_t digits) {
    const auto value = parse_number<unsigned>(time.substr(at, digits));
    valid = valid && value.has_value();
    return value.value_or(0);
  };
  const std::chrono::year_month_day date{std::chrono::year(static_cast<int>(field(0, 4))),
                                         std::chrono::month(field(5, 2)),
                                         std::chrono::day(field(8, 2))};
  const Duration of_day = std::chrono::hours(field(11, 2)) + std::chrono::minutes(field(14, 2)) +
                          std::chrono::seconds(field(17, 2));
  constexpr std::chrono::year kFirst{1970};
  constexpr std::chrono::year kLast{2200};
  if (!valid || !date.ok() || date.year() < kFirst || date.year() > kLast) return {};
  return WallTime() + std::chrono::sys_days(date).time_since_epoch() + of_day;
}

TaskReason pending_reason(std::string_view message) {
  if (message.starts_with("slot waits for node ")) return TaskReason::kSlotWaits;
  if (message.starts_with("waiting for node ")) return TaskReason::kHomeHung;
  if (message.ends_with(" runs an older shoald")) return TaskReason::kOlderDaemon;
  const bool is_full = message.find("\" has no free IP") != std::string_view::npos;
  return is_full ? TaskReason::kNoAddress : TaskReason::kNone;
}

}  // namespace

NodeConditions released_conditions(std::string_view message) {
  for (const auto& [sentence, condition] : kWholeSentences) {
    if (message == sentence) return only_condition(condition);
  }
  for (const auto& [sentence, condition] : kSentencesBeforeTime) {
    if (!message.starts_with(sentence)) continue;
    return only_condition(condition, time_in_sentence(message.substr(sentence.size())));
  }
  return {};
}

TaskReason released_reason(TaskState state, std::string_view message) {
  if (state == TaskState::kPending) return pending_reason(message);
  if (state == TaskState::kRejected && message.starts_with("the node gave up the task")) {
    return TaskReason::kGivenUp;
  }
  // Only newer workers write this sentence, but an older manager passes it on without its reason.
  if (state == TaskState::kStarting && message.starts_with("waiting for container ")) {
    return TaskReason::kStorageInUse;
  }
  return TaskReason::kNone;
}

std::string without_exit_code(const std::string& message, int32_t exit_code) {
  const std::string prefix = "exit code " + std::to_string(exit_code) + ": ";
  return message.substr(message.starts_with(prefix) ? prefix.size() : 0);
}

std::pair<std::string, std::string> split_remedy(const std::string& message) {
  const size_t colon = message.rfind(": ");
  if (colon == std::string::npos) return {message, ""};
  return {message.substr(0, colon), message.substr(colon + 2)};
}

}  // namespace shoal::manager

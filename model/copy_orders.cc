#include "model/copy_orders.h"

#include <algorithm>
#include <utility>

#include "base/codec/shell_word.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "model/cluster_version.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kSetAsideSuffix = ".set-aside";
constexpr std::string_view kBeforeMoveSuffix = ".before-move";

std::string place_of_copy(const CopyOrders& task, const std::string& name) {
  return format("{} on node {}", storage_title(name), task.node);
}

Error outdated_copy_error(const CopyOrders& task, const std::string& name, const CopyFacts& facts) {
  const OutdatedMark& mark = *facts.mark;
  const std::string& there = mark.moved_to_name.empty() ? mark.moved_to.str() : mark.moved_to_name;
  std::string message =
      format("{} is outdated, because the data moved to node {} at {}: ", place_of_copy(task, name),
             there, to_rfc3339(mark.at));
  if (task.slot == 0) {
    return conflict(
        format("{}keep the tasks off this node with `shoal service update --constraint-add {} {}`",
               message, as_shell_word("node.hostname!=" + task.node), task.service));
  }
  message += "start from that copy with " + use_copy_command(task.service, task.slot, there);
  if (facts.has_files) {
    message +=
        ", or from this older one with " + use_copy_command(task.service, task.slot, task.node);
  }
  return conflict(message);
}

Result<CopyStep> judge_empty_start(const CopyOrders& task, const std::string& name,
                                   const CopyFacts& facts) {
  if (!facts.has_files) return CopyStep::kAdopt;
  // Without a mark, nothing proves that the files in a path of the host are the service's.
  const bool is_foreign = name.starts_with('/') && !facts.mark;
  if (!is_foreign && facts.user.empty()) return CopyStep::kSetAside;
  return conflict(
      format("the slot is to start empty, but {} has files: {}, or start from them with {}",
             place_of_copy(task, name),
             is_foreign ? std::string("move them away")
                        : format("stop container {}, which uses them", facts.user),
             use_copy_command(task.service, task.slot, task.node)));
}

}  // namespace

CopyOrder CopyOrders::of(const std::string& name) const {
  const auto found = std::ranges::find(orders, name, &CopyOrder::name);
  return found == orders.end() ? CopyOrder{.name = name} : *found;
}

Result<CopyStep> judge_copy(const CopyOrders& task, const std::string& name,
                            const CopyFacts& facts) {
  using Kind = CopyOrder::Kind;
  const CopyOrder order = task.of(name);
  const bool is_new = order.id != facts.last_order;
  if (order.kind == Kind::kEmpty && is_new) return judge_empty_start(task, name, facts);
  // A restored cluster can repeat a choice from before a move.
  const bool is_overtaken = facts.mark && facts.mark->at >= order.chosen_at;
  if (order.kind == Kind::kChosen && is_new && !is_overtaken) {
    if (order.source.empty()) return CopyStep::kAdopt;
    if (facts.user.empty()) return CopyStep::kBringBack;
    return conflict(format("waiting for container {} to stop, because {} is to replace its files",
                           facts.user, storage_title(order.source)))
        .because(ErrorReason::kSecondWriter);
  }
  if (!facts.mark) return CopyStep::kUse;
  // The old copy was removed, and its name is free for new data.
  if (order.kind == Kind::kAny && !facts.has_files) return CopyStep::kAdopt;
  return outdated_copy_error(task, name, facts);
}

bool ignores_copy_orders(const Node& node) {
  return node.description.state_version == std::to_underlying(ClusterVersion::k0_6);
}

std::string storage_title(const std::string& name) {
  return (name.starts_with('/') ? "path " : "volume ") + name;
}

std::string use_copy_command(const std::string& service, uint32_t slot, const std::string& node,
                             const std::vector<std::string>& copies) {
  std::string command = "`shoal service use-copy ";
  if (slot > 1) command += format("--slot {} ", slot);
  command += format("{} {}", service, as_shell_word(node));
  for (const std::string& copy : copies) command += format(" {}", as_shell_word(copy));
  return command + "`";
}

std::string set_aside_name(const std::string& name, int number) {
  if (number == 1) return format("{}{}", name, kSetAsideSuffix);
  return format("{}{}-{}", name, kSetAsideSuffix, number);
}

std::string original_of_copy(std::string_view name) {
  const size_t last = name.find_last_not_of("0123456789");
  if (last != name.npos && last + 1 < name.size() && name[last] == '-') name = name.substr(0, last);
  for (const std::string_view suffix : {kSetAsideSuffix, kBeforeMoveSuffix}) {
    if (name.ends_with(suffix)) return std::string(name.substr(0, name.size() - suffix.size()));
  }
  return "";
}

}  // namespace shoal::manager

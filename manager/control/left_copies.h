// A slot leaves a copy of its data behind when it is released, or when an operator chooses another
// copy. The leader has that copy marked as outdated as soon as its node answers, so that no later
// task takes it for the live one, not even after a restore. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager::control {

// Such a mark has this prefix in place of a move's ID. The copy may have data that the live one
// never got, so a move sets it aside only if the operator says so.
inline constexpr std::string_view kLeftMarkPrefix = "left-";

// One entry of SlotRecord::left that can be settled now.
struct LeftCopy {
  std::string service;
  uint32_t slot = 0;
  RecordedHome home;
  NodeId successor;  // the slot's present node
  // The storage to mark. It lacks whatever another task or slot still uses there, and may be empty.
  std::vector<std::string> names;
};

// Returns the entries whose nodes are ready, or have been removed.
std::vector<LeftCopy> due_left_copies(const Store& store, const SummarizeContainer& summarize);
// Returns the command that drops the entry. It has no records if the entry is gone.
RecordSlots forget_left_copy(const Store& store, const LeftCopy& copy);

}  // namespace shoal::manager::control

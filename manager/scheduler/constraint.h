// Constraint: one condition on the nodes of a service's tasks, in Docker's words:
// "node.labels.zone==b", "node.role != manager", "node.ip==10.1.0.0/16". Keys and values ignore
// case, except for the name of a label. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

class Constraint {
 public:
  // kInvalidArgument: what is possible.
  static Result<Constraint> parse(std::string_view text);

  bool allows(const Node& node) const;
  // As it was written, without blanks.
  std::string str() const;

 private:
  std::string key_;    // "node.labels.zone"
  std::string value_;  // folded
  bool equal_ = true;
  std::optional<Prefix> addresses_;  // of node.ip
};

// Returns whether a constraint or a preference begins with "engine.labels.". shoald has no labels
// of its own, so such a key refers to the node's label of the same name.
bool names_engine_label(std::string_view text);

// "node.labels.zone" -> "zone"; kInvalidArgument when nodes cannot be spread over it.
Result<std::string> spread_label(std::string_view text);

}  // namespace shoal::manager

// Constraint: one condition on the nodes of a service's tasks, in Docker's words:
// "node.labels.zone==b", "node.role != manager", "node.ip==10.1.0.0/16". Keys and values ignore
// case, except for the name of a label. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

// The label that "node.labels.NAME" or "engine.labels.NAME" refers to.
//
// Release 0.2.0 had no engine labels, and read both forms as the node's label. So the node's label
// still counts for the second form.
struct NodeLabel {
  std::string name;
  bool of_engine = false;

  // Returns the engine's value first. Empty: the node does not have the label.
  std::vector<std::string_view> values_on(const Node& node) const;
  // Returns the group to which the node belongs when tasks are spread over the label.
  std::string group_of(const Node& node) const;
};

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
  std::optional<NodeLabel> label_;
};

// Parses a placement preference. kInvalidArgument when nodes cannot be spread over it.
Result<NodeLabel> spread_label(std::string_view text);

}  // namespace shoal::manager

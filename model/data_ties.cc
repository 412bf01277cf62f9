#include "model/data_ties.h"

#include "model/placement/constraint.h"

namespace shoal::manager {
namespace {

bool meets_constraint(const Node& node, const std::string& text) {
  const Result<Constraint> constraint = Constraint::parse(text);
  return constraint && constraint->allows(node);
}

bool meets_constraints(const Node& node, const std::vector<std::string>& constraints) {
  return std::ranges::all_of(constraints,
                             [&](const std::string& text) { return meets_constraint(node, text); });
}

}  // namespace

std::string pin_in(const std::vector<std::string>& constraints) {
  for (const std::string& constraint : constraints) {
    if (constraint.starts_with(kPinPrefix)) return constraint.substr(kPinPrefix.size());
  }
  return "";
}

bool names_one_node(const std::string& constraint) {
  const Result<Constraint> parsed = Constraint::parse(constraint);
  const std::string text = parsed ? parsed->str() : "";
  return text.starts_with(kPinPrefix) || text.starts_with("node.hostname==");
}

std::vector<std::string> repinned(std::vector<std::string> constraints, const Node& node) {
  const auto names_another = [&](const std::string& text) {
    return names_one_node(text) && !meets_constraint(node, text);
  };
  if (std::erase_if(constraints, names_another) != 0) {
    constraints.push_back(std::string(kPinPrefix) + node.id.str());
  }
  return constraints;
}

bool keeps_constraints(const std::vector<std::string>& earlier,
                       const std::vector<std::string>& current,
                       std::span<const Node* const> data_nodes) {
  return std::ranges::any_of(data_nodes, [&](const Node* node) {
    return node != nullptr && !meets_constraints(*node, earlier) &&
           meets_constraints(*node, current);
  });
}

}  // namespace shoal::manager

#include "cli/deploy/plan/facts.h"

#include "model/container/project.h"

namespace shoal::cli::deploy {

std::string stack_of(const Value& labels) { return entry_at(labels, "", kStackLabel); }

std::string Deployed::stack() const { return stack_of(at(spec(), "Labels")); }

const manager::Node* Facts::node(std::string_view id) const {
  for (const manager::Node& each : nodes) {
    if (each.id.view() == id) return &each;
  }
  return nullptr;
}

std::string Facts::hostname(std::string_view id) const {
  const manager::Node* const found = node(id);
  return found == nullptr ? std::string(id) : found->description.hostname;
}

const Deployed* Facts::service(const std::string& name) const {
  const auto found = services.find(name);
  return found == services.end() ? nullptr : &found->second;
}

}  // namespace shoal::cli::deploy

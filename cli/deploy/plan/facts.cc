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

uint32_t Facts::first_slot(const std::string& service) const {
  for (const services::SlotHome& each : homes) {
    if (each.sole() && each.service() == service) return each.slot();
  }
  return 1;
}

const services::SlotHome* Facts::home(const std::string& service, uint32_t slot) const {
  for (const services::SlotHome& each : homes) {
    if (each.service() == service && each.slot() == slot) return &each;
  }
  return nullptr;
}

void add_reservations(const Value& spec, uint64_t tasks, manager::Resources& sum) {
  const auto add = [&](const char* key, int64_t& total) {
    const uint64_t each = number_at(at(spec, "TaskTemplate.Resources.Reservations"), key);
    total = static_cast<int64_t>(static_cast<uint64_t>(total) + each * tasks);
  };
  add("NanoCPUs", sum.nano_cpus);
  add("MemoryBytes", sum.memory);
}

}  // namespace shoal::cli::deploy

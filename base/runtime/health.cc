#include "base/runtime/health.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "base/runtime/log.h"

namespace shoal::health {
namespace {

struct Registry {
  std::mutex mutex;
  std::map<const Source*, std::vector<HealthWarning>> warnings;
};

// Never destroyed, because a source may outlive the static objects.
Registry& registry() {
  static auto* const instance = new Registry;
  return *instance;
}

std::vector<HealthWarning> warnings_of(const Source* source) {
  Registry& all = registry();
  const std::lock_guard lock(all.mutex);
  const auto found = all.warnings.find(source);
  return found != all.warnings.end() ? found->second : std::vector<HealthWarning>();
}

void replace(const Source* source, std::vector<HealthWarning> warnings) {
  Registry& all = registry();
  const std::lock_guard lock(all.mutex);
  all.warnings.erase(source);
  if (!warnings.empty()) all.warnings.emplace(source, std::move(warnings));
}

bool has_code(const std::vector<HealthWarning>& warnings, const WarningCode& code) {
  return std::ranges::find(warnings, code, &HealthWarning::code) != warnings.end();
}

}  // namespace

Source::~Source() { replace(this, {}); }

void Source::set(std::vector<HealthWarning> warnings) {
  const std::vector<HealthWarning> previous = warnings_of(this);
  for (const HealthWarning& warning : warnings) {
    if (has_code(previous, warning.code)) continue;
    log::warn("health", "{} code={}", warning.text(), warning.code.name());
  }
  for (const HealthWarning& warning : previous) {
    if (has_code(warnings, warning.code)) continue;
    log::info("health", "a warning has cleared code={}", warning.code.name());
  }
  replace(this, std::move(warnings));
}

std::vector<HealthWarning> current() {
  Registry& all = registry();
  const std::lock_guard lock(all.mutex);
  std::set<HealthWarning> unique;
  for (const auto& [source, warnings] : all.warnings) {
    unique.insert(warnings.begin(), warnings.end());
  }
  return {unique.begin(), unique.end()};
}

}  // namespace shoal::health

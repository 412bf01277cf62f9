// The health warnings of this process. Like the log, it is shared by all parts and thread-safe, so
// a part reports a condition on the thread that detects it. `shoal status` shows the warnings, and
// the node reports them to the managers.
#pragma once

#include <vector>

#include "base/types/health_warning.h"

namespace shoal::health {

// Holds the warnings of one check. They are withdrawn when the source is destroyed. A warning is
// logged when its code appears, and again when the code goes.
class Source {
 public:
  Source() = default;
  ~Source();
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

  // Each of these replaces what the source reported before.
  void set(std::vector<HealthWarning> warnings);
  void raise(HealthWarning warning) { set({std::move(warning)}); }
  void clear() { set({}); }
};

// Returns the warnings of all sources, sorted and without duplicates.
std::vector<HealthWarning> current();

}  // namespace shoal::health

// Docker's filters for events. docs/reference/filters.md documents the keys.
#pragma once

#include "api/backend/filters.h"
#include "base/runtime/event_log.h"

namespace shoal::api {

// An event must match one value of each key, and all values of "label". Returns kInvalidArgument
// for an unknown key or too many filters.
Result<Predicate<events::Record>> event_filter(const Filters& filters);

const char* scope_name(events::Scope scope);

}  // namespace shoal::api

// The moment that `--filter until=...` names, as Docker takes it: a duration before now ("24h"), a
// date or time by RFC 3339 ("2026-01-02", "2026-01-02T15:04", "...:05.5Z"; without a zone the local
// one), or seconds since 1970 ("1767323045.5").
#pragma once

#include <string_view>

#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal {

// kInvalidArgument when it is none of these.
Result<WallTime> parse_until(std::string_view text, WallTime now);

}  // namespace shoal

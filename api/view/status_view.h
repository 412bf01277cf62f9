// The output of `shoal status` and `shoal join`, which Docker has no document for.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/control.pb.h"

namespace shoal::cli {

Value status_document(const control::StatusResponse& status);
std::string status_text(const control::StatusResponse& status);
std::string init_text(const control::InitResponse& created);
std::string join_text(const control::JoinResponse& joined);
// Returns one line that is safe for a terminal: the cause, the remedy and the code.
std::string health_text(const common::HealthWarning& warning);

}  // namespace shoal::cli

// An event as a JSON document with Docker's field names.
#pragma once

#include "api/view/value.h"
#include "proto/events.pb.h"

namespace shoal::cli {

// Events of containers and images also have the fields "status", "id" and "from", which clients of
// API 1.44 and older read.
Value event_document(const events::Event& event);

}  // namespace shoal::cli

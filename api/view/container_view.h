// Containers and images as output values, with Docker's field names.
#pragma once

#include "api/view/value.h"
#include "base/types/time.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// Rows of `ps` and `images`. `full` keeps ids and commands whole.
Value container_row(const containers::Container& container, WallTime now, bool full);
Value image_row(const containers::Image& image, WallTime now, bool full);
// Of `inspect`.
Value container_document(const containers::Container& container);

const char* state_text(const containers::Container& container);  // "running"
// "5 minutes", "About an hour".
std::string rough_duration(Duration duration);
std::string rough_size(uint64_t bytes);  // "4.26MB"

}  // namespace shoal::cli

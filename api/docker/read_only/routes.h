// The routes of the read-only socket. Both the routes and the fields of their answers are
// allow-lists, so whatever the ordinary socket gains stays closed here until it is listed.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

// The clients of this socket are not trusted, and must leave descriptors for the others.
inline constexpr size_t kMaxReadOnlyConnections = 512;

// Returns the routes of `full`. Those that are not listed answer 403.
Router make_read_only_router(const Router& full);

}  // namespace shoal::api::docker

// Finds the user at the other end of a TCP connection on loopback. SO_PEERCRED works only for Unix
// sockets, so this looks up the client's socket with sock_diag(7), which needs no privileges.
#pragma once

#include <sys/types.h>

#include "base/types/result.h"

namespace shoal::cli {

// `connection` is an accepted socket. Fails with kNotFound if the client has closed its socket and
// the kernel has forgotten the owner.
Result<uid_t> owner_of_peer(int connection);

}  // namespace shoal::cli

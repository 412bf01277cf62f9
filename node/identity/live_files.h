// The certificate, key and roots that this process uses for TLS. gRPC follows a renewal only
// through files, and with autolock a manager's key must reach no disk. These files are therefore in
// memory, and end with the process.
//
// Thread rule: any thread may read the files. One thread at a time replaces them.
#pragma once

#include "model/security/credentials.h"
#include "node/membership/identity.h"

namespace shoal::node {

// Replaces each file atomically. The paths stay the same.
Status set_live_identity(const Identity& identity);
// The paths are valid once set_live_identity() has succeeded.
manager::IdentityFiles live_identity_files();

}  // namespace shoal::node

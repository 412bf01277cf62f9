// Runs one of Docker's credential helpers, the programs named docker-credential-NAME.
#pragma once

#include <string>

#include "base/types/result.h"

namespace shoal::cli {

// Runs `action` ("get", "store" or "erase") with `input` on standard input, and returns the output.
// The error is kNotFound only when the helper has no credentials for the server. There is no
// timeout, because a helper may ask the user for a passphrase.
Result<std::string> run_credential_helper(const std::string& name, const std::string& action,
                                          const std::string& input);

}  // namespace shoal::cli

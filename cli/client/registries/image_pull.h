// Pulls an image through the daemon, and shows the progress in Docker's words.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

enum class PullOutput { kNone, kStdout, kStderr };

Result<containers::Image> pull_image(Client& client, const containers::PullImageRequest& request,
                                     PullOutput output);

// Prints a warning of the daemon to stderr, unless it is empty.
void print_platform_warning(const std::string& warning);

}  // namespace shoal::cli

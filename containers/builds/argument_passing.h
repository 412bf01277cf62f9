// Decides how build arguments reach buildah. Every user can read a command line, and buildah 1.28
// reads no file of arguments. `--build-arg NAME` without a value takes it from the environment,
// which only root can read. No I/O.
//
// Some names, such as PATH and LD_PRELOAD, would there also steer buildah and the programs that it
// starts on the host. They hold settings and no secrets, so they keep their values in the flag.
#pragma once

#include <string>
#include <vector>

#include "containers/oci/dockerfile.h"

namespace shoal::worker {

struct PassedArguments {
  std::vector<std::string> flags;
  std::vector<std::string> environment;  // NAME=VALUE
};

// `host_has_proxy` says whether the daemon's own environment names a proxy.
PassedArguments pass_build_arguments(const BuildVariables& arguments, bool host_has_proxy);

}  // namespace shoal::worker

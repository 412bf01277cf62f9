// The paths and settings of the host that the container runtime uses.
#pragma once

#include <functional>
#include <string>

#include "base/types/result.h"
#include "containers/host/oci_runtime.h"
#include "containers/images/registry_settings.h"
#include "containers/spec/container_defaults.h"

namespace shoal::worker {

struct RuntimePlaces {
  std::string socket;     // containerd's
  std::string directory;  // containers.h shows its layout
  std::string run_dir;    // where NameFileStore writes
  std::string logger;     // the program shoal-log
  RegistrySettings registries{};
  // Lets clients that are not root open a pipe below `directory`. It may be empty.
  std::function<Status(const std::string& pipe)> share_pipe{};
  std::string docker_socket{};  // Shoal's Docker API; see docker_socket.h
  ContainerDefaults defaults{};
  OciRuntimes runtimes{};

  // Returns `response` once its client can open the pipes that it names.
  template <typename Response>
  Result<Response> with_shared_pipes(Response response) const {
    for (const std::string& pipe : {response.stdin(), response.stdout(), response.stderr()}) {
      if (!pipe.empty() && share_pipe) SHOAL_TRY(share_pipe(pipe));
    }
    return response;
  }
};

}  // namespace shoal::worker

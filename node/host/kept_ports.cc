#include "node/host/kept_ports.h"

#include <unistd.h>

#include <chrono>
#include <thread>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "worker/kernel/port_filter.h"

namespace shoal::node {

Status close_kept_ports(const Paths& paths) {
  // The daemon looks each second, unless a check of the firewall delays it.
  constexpr std::chrono::milliseconds kPause{100};
  constexpr int kMaxLooks = 300;
  const std::string request = worker::PortFilter::close_request(paths.state_dir);
  SHOAL_TRY(write_file_atomic(request, ""));
  if (FileLock::acquire(paths.lock()).ok()) {
    log::info("firewall", "shoald is not running, and closes the kept ports when it starts");
    return ok_status();
  }
  for (int looks = 0; access(request.c_str(), F_OK) == 0; ++looks) {
    if (looks == kMaxLooks) {
      return deadline_exceeded("shoald has not closed the ports yet: read `shoal status`");
    }
    std::this_thread::sleep_for(kPause);
  }
  log::info("firewall", "all published ports follow the host's firewall now");
  return ok_status();
}

}  // namespace shoal::node

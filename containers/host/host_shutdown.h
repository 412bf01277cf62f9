// HostShutdown is the record that this host is shutting down. `shoald --stop-containers` writes it
// before it stops the containers, and a daemon starts no container while it exists. It is kept in
// files, so that it also binds a daemon that starts during the shutdown:
//
//     RUN_DIR/shutdown           the ID of the boot that is ending
//     RUN_DIR/shutdown-drained   the same, once no node sends new connections to this host's tasks
//
// Files from an earlier boot mean nothing, so the run directory may be on a disk.
//
// Thread rule: any thread and any process.
#pragma once

#include <string>

#include "base/types/result.h"

namespace shoal::worker {

class HostShutdown {
 public:
  explicit HostShutdown(const std::string& run_dir)
      : marker_(run_dir + "/shutdown"), drained_(run_dir + "/shutdown-drained") {}

  Status begin() const;
  Status cancel() const;
  bool is_under_way() const;

  Status set_drained() const;
  bool is_drained() const;

 private:
  std::string marker_;
  std::string drained_;
};

}  // namespace shoal::worker

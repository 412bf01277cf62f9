// How a starting daemon treats the shoal-dataplane that an earlier daemon has left.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "worker/dataplane/client/child.h"
#include "worker/dataplane/wire/connection.h"

namespace shoal::worker::dataplane {

struct Adopted {
  Child child;
  std::shared_ptr<Connection> connection;
  bool net_admin = false;
};

// The daemon keeps the program open. It thus starts the version that it was installed with, even
// after a package has replaced the file.
Result<UniqueFd> open_program(const std::string& path);

// Connects to the process of this run directory. It kills a process that runs another program than
// the open `program`, uses a replaced library, or does not answer. It leaves alone one that serves
// another daemon. `wake` is as for Connection. `before_kill` may be empty.
std::optional<Adopted> adopt(const std::string& run_dir, int program, int wake,
                             const std::function<void()>& before_kill);

}  // namespace shoal::worker::dataplane

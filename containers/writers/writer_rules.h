// Decides whether a container would be a second copy of a server on the same data. Pure.
//
//   - Compose cannot start a deployed service's container, nor a one-off with the command of the
//     running server.
//   - A task waits while its storage is open in such a container, in a task of a removed service,
//     or in an earlier task of its slot whose record is unreadable. TaskCore orders the other tasks
//     of a slot.
//   - A container of Compose is also the task's server if only its project or its service has been
//     renamed: it has the same command, the same environment and no storage of its own.
//
// All other containers may share storage. Each refusal has the reason kSecondWriter.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

// A container with writable storage.
struct StorageWriter {
  enum class Kind { kPlain, kTask, kCompose, kOneOff };
  struct Storage {
    std::string location;  // as in mount_table.h
    bool anonymous = false;
  };

  Kind kind = Kind::kPlain;
  std::string name;
  std::string project;  // or the stack
  std::string service;  // as the cluster names it, such as "shop_db"
  std::string service_id;
  std::string slot;         // "SERVICE.SLOT"
  bool unreadable = false;  // Its project and its service's ID are unknown.
  bool exited = false;
  bool service_removed = false;
  std::vector<std::string> command;
  std::vector<std::string> env;  // sorted, and without the variables that the runtime adds
  std::vector<Storage> storage;
};

// Ignores `storage`, which the caller therefore has to find out only if this returns true.
bool may_be_second_writer(const StorageWriter& starting, const StorageWriter& running);
Status check_second_writer(const StorageWriter& starting, const StorageWriter& running);
// The refusal of a container of Compose or of a one-off whose service is deployed.
Error service_is_deployed(const StorageWriter& starting, const std::string& service);

}  // namespace shoal::worker

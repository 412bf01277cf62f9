// One node's part of `shoal service move`: it describes, sends, receives and installs storage.
// Storage is a local volume, or a directory or file of the host, whose name begins with a slash.
//
// A copy arrives beside its destination, and is renamed into place only after it was verified.
// Files at the destination are set aside. Only an incomplete copy is ever deleted.
#pragma once

#include <string>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

class StorageTransfer {
 public:
  // The node keeps its records in `directory`. `stream` is a socket.
  StorageTransfer(Engine& shoal, std::string directory, int stream)
      : shoal_(shoal), directory_(std::move(directory)), stream_(stream) {}

  // The result has these members:
  //
  //     Exists, HasFiles, IsFile, Bytes, Inodes, FreeBytes, FreeInodes
  //     Identity, Fingerprint, Listing    as in file_tree.h, as texts
  //     Labels                            of a volume
  //     Users                             running containers, with Name and Service
  //     Known                             A move has sent or installed these very files.
  //     Problem                           why it can be neither sent nor replaced
  //     IsMountPoint                      It cannot be replaced.
  Result<Value> examine(const std::string& name);

  // Writes a tar archive to the stream.
  Status send(const std::string& name);
  // These two take the sender's result of examine(), and fail unless the copy matches it.
  Status receive(const std::string& name, const Value& original);
  // Returns a sentence for the user if it has set files aside.
  Result<std::string> install(const std::string& name, const Value& original);
  // Removes a copy that was not installed.
  Status discard(const std::string& name);

 private:
  struct Place {
    std::string path;  // empty for a volume that does not exist
    Value volume{};
    std::string problem{};
  };

  Result<Place> locate(const std::string& name);
  Result<Value::Array> users_of(const std::string& name, const std::string& path);
  Result<std::string> set_aside(const std::string& name, const Place& place);
  std::string record_of(const std::string& path) const;
  Status remember(const std::string& path) const;

  Engine& shoal_;
  const std::string directory_;
  const int stream_;
};

}  // namespace shoal::cli::migrate

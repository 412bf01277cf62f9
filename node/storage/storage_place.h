// StoragePlace says where the files of a volume or path are, and keeps the directory beside them in
// which a move's copy arrives:
//
//     PATH.shoal-move/incomplete-copy-of-shoal-service-move   The move's ID. It proves who owns it.
//     PATH.shoal-move/files                                   The copy, until it is installed.
//     PATH.shoal-move/verified                                The copy's identity and file name.
//
// Thread rule: any thread that may block. The caller serializes the changes to one place.
#pragma once

#include <stop_token>
#include <string>

#include "base/types/result.h"
#include "proto/agent_storage.pb.h"

namespace shoal::worker {
class Volumes;
}

namespace shoal::node {

struct StoragePlace {
  struct Received {
    std::string path;
    std::string identity;  // as in FileTree
  };

  static Result<StoragePlace> locate(const worker::Volumes& volumes, const std::string& name);

  // Placeholders such as .gitkeep do not count. Storage that cannot be read may have files.
  bool has_files() const;
  // Sets the report's fields that describe the files and their file system.
  Result<agent::StorageReport> describe(const std::stop_token& stop) const;

  // Replaces what any move has left, and returns the empty directory for the copy.
  Result<std::string> begin_copy(const std::string& move) const;
  // Fails unless the copy matches `header`. It is durable afterwards.
  Status finish_copy(const agent::StorageHeader& header, const std::stop_token& stop) const;
  // Fails unless this move has finished its copy. The copy may have been installed since.
  Result<Received> received(const std::string& move) const;
  // Leaves the copy of another move alone.
  Status remove_copy(const std::string& move) const;

  std::string name;
  std::string path{};     // without symbolic links; it need not exist
  std::string problem{};  // why it can be neither sent nor replaced; `path` is then empty
  bool is_missing_volume = false;
  google::protobuf::Map<std::string, std::string> labels{};  // of a volume
};

}  // namespace shoal::node

// ClientGroup gives one group access to the daemon's sockets, as Docker does for its own group.
// A member can start a privileged container, so membership is equivalent to root.
//
// `shoal` opens two kinds of files itself: the socket, and the named pipes of `run -i`, `attach`
// and `exec` in the containers directory. These get the group and mode 0660. The daemon's private
// directories above them get the group and mode 0710, so a member can pass through them but cannot
// list them. All other files keep their modes.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <utility>

#include "base/types/result.h"
#include "node/paths.h"

namespace shoal::node {

inline constexpr char kDefaultGroup[] = "shoal";
inline constexpr char kDefaultReadOnlyGroup[] = "shoal-readonly";

class ClientGroup {
 public:
  // `group` is a name, a numeric ID, or empty for root only. Without a value, `usual` is used
  // if it exists.
  static Result<ClientGroup> find(const std::optional<std::string>& group, Paths paths,
                                  const char* usual = kDefaultGroup);

  // Applies the group to the daemon's directories, or takes back the access that an earlier start
  // gave. It also creates the socket's directory.
  Status prepare_directories() const;
  // Lets a second group pass through the run directory, by an ACL. Call it after
  // prepare_directories().
  Status admit_to_run_dir(const ClientGroup& other) const;
  Status share_socket(const std::string& socket) const;
  // `pipe` is below the containers directory.
  Status share_pipe(const std::string& pipe) const;

 private:
  ClientGroup(std::optional<gid_t> id, bool required, Paths paths)
      : id_(id), required_(required), paths_(std::move(paths)) {}

  Status grant(const std::string& path, mode_t mode) const;
  Status share_file(const std::string& path) const;
  Status share_directory(const std::string& path) const;

  std::optional<gid_t> id_;  // Without a value, only root has access.
  bool required_;            // The administrator named the group.
  Paths paths_;
};

}  // namespace shoal::node

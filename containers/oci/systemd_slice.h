// A systemd slice as a container's cgroup parent (systemd.slice(5)). The dashes in a slice's name
// give its place in the tree: apps-web.slice is /apps.slice/apps-web.slice. The container is a
// scope in that slice. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::worker {

class SystemdSlice {
 public:
  // Returns nothing for a parent that is a plain cgroup path, and kInvalidArgument for a slice name
  // that systemd or runc would refuse.
  static Result<std::optional<SystemdSlice>> parse(std::string_view cgroup_parent);

  // The container's cgroup, below the root of the hierarchy.
  std::string cgroup_of(const std::string& container) const;
  // The same cgroup in the form that runc's systemd driver takes.
  std::string scope_of(const std::string& container) const;

 private:
  explicit SystemdSlice(std::string_view stem) : stem_(stem) {}

  std::string stem_;  // the name without ".slice"
};

}  // namespace shoal::worker

// ContainerNameFiles writes a container's resolv.conf, hosts and hostname for the time in which no
// network writes them. On the networks "host" and "none", that is its whole life.
//
// Thread rule: any thread but the strand. The calls block.
#pragma once

#include <functional>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"
#include "worker/sandbox/naming/space_names.h"

namespace shoal::worker {

struct ContainerNameFiles {
  std::string resolv_conf;  // the host's
  // Returns the current settings of the configuration.
  std::function<NameDefaults()> defaults = [] { return NameDefaults(); };

  Status create(const std::string& directory, const containers::ContainerSpec& spec) const;
  // Prepares the files for a start. A container on the host network gets the host's current
  // /etc/hosts, without Shoal's lines. As in Docker, one with extra hosts gets its own file, so
  // that they can override the host's names.
  Status renew(const std::string& directory, const containers::ContainerSpec& spec) const;
};

}  // namespace shoal::worker

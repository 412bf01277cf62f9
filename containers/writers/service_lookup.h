// ServiceLookup is what the container runtime may ask about the cluster's services.
//
// Thread rule: any thread but the strand. The calls block for a few seconds at most.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

struct ServiceLookup {
  struct Service {
    std::string id;
    std::string stack;
    bool runs = false;  // on any node
  };
  using Services = std::map<std::string, Service>;  // by name

  // Returns those of the services that exist. It needs no manager, even after a reboot.
  std::function<Result<Services>(const std::set<std::string>& names)> find;
  // Returns the settings of a service's containers. It works only on a manager.
  std::function<Result<containers::ContainerSpec>(const std::string& id)> inspect;
};

}  // namespace shoal::worker

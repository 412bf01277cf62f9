// The networks that one request can refer to. They are listed once, and only when they are needed.
#pragma once

#include <map>
#include <string>

#include "api/docker/exchange.h"
#include "proto/common.pb.h"

namespace shoal::api::docker {

class NetworkDirectory {
 public:
  explicit NetworkDirectory(Exchange& exchange) : exchange_(exchange) {}

  // Replaces the Target of each attachment with what translate_spec() expects.
  Status resolve_targets(Value* attachments);
  // Replaces the name of a predefined network with its ID, which differs from node to node. `owner`
  // is an object that may have the member Networks.
  Status show_targets(Value& owner);
  // Counts the names that show_targets() has looked up.
  size_t shown_targets() const { return shown_targets_; }
  // Returns nullptr if no network has this ID.
  Result<const common::Network*> find(const std::string& id);
  // The same for an attachment whose Target is an ID.
  Result<const common::Network*> find_target(const Value& attachment);

 private:
  Status load();
  Result<std::string> resolve(const std::string& reference);

  Exchange& exchange_;
  bool loaded_ = false;
  size_t shown_targets_ = 0;
  std::map<std::string, common::Network> networks_;  // by ID
};

}  // namespace shoal::api::docker

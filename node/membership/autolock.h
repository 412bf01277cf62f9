// With autolock, the files of a stopped or locked manager give only a worker's rights. The node
// stores a worker's certificate in the clear, and the manager's certificate under the manager's
// data key (identity.h). This file keeps the disk that way, and gets the manager's certificate
// back.
//
// Thread rule: lifecycle thread.
#pragma once

#include <string>

#include "node/membership/steps.h"

namespace shoal::node::membership {

class Member;

// Protection makes the stored identity follow the autolock setting.
class Protection {
 public:
  // Call it when the setting or the identity may have changed. A later call retries a failure.
  void follow(Member& member);

 private:
  Status follow_setting(Member& member, const std::string& unlock_key);

  bool copies_locked_ = false;
  std::string error_;  // It was logged already.
};

Status unlock_manager(Member& member, const std::string& key);

// Gets a manager's certificate for a manager that has only its worker's certificate.
Status regain_manager_certificate(Member& member);

}  // namespace shoal::node::membership

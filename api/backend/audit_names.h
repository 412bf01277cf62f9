// AuditNames finds the names of the objects that a request gives by ID, since an ID means nothing
// once its object is gone.
//
// Thread rule: any thread; no method blocks.
#pragma once

#include <functional>
#include <string>

#include "api/backend/routes.h"

namespace shoal::api {

class AuditNames {
 public:
  AuditNames(worker::Containers& runtime, const ExternalContext& context)
      : runtime_(runtime), strand_(context.strand), parts_(context.parts) {}

  // Call this before the request is served, and its result afterwards. The result returns the
  // names, encoded and separated by commas.
  std::function<std::string()> look_up(const google::protobuf::Message& request) const;

 private:
  worker::Containers& runtime_;
  Strand& strand_;
  const Parts& parts_;
};

}  // namespace shoal::api

// Decides which calls the audit trail records, and what it says about their objects. It does no IO.
#pragma once

#include <string>
#include <vector>

#include "proto/rpc/call.h"

namespace shoal::api {

// Returns true for a call that changes something, runs a command, or reads a key or a container's
// files. The further steps of a command that was recorded are left out.
bool is_audited(rpc::MethodId method, const google::protobuf::Message& request);

// Returns the names in a request, separated by commas. Only listed fields count, so a new field
// cannot put a secret into the log.
std::string audited_object(const google::protobuf::Message& request);
// Returns the same names, unencoded.
struct AuditedReference {
  std::string field;  // of the request; empty for a word that names no object
  std::string text;
};
std::vector<AuditedReference> audited_references(const google::protobuf::Message& request);
// Returns the ID of the object in a response, or "".
std::string audited_id(const google::protobuf::Message& response);

// Shortens a client's text, and encodes the bytes with which it could forge a field or a line.
std::string audit_word(std::string_view text);

}  // namespace shoal::api

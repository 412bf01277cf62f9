// The audit trail: one log line for each call that audit_rules.h selects, when the call ends.
//
// Thread rule: any thread.
#pragma once

#include <memory>

#include "api/backend/audit_names.h"
#include "proto/rpc/call.h"

namespace shoal::api {

void audit_call(rpc::Call& call, const AuditNames& names);
// Returns the stream that the handler must use.
std::shared_ptr<rpc::Stream> audit_stream(std::shared_ptr<rpc::Stream> stream,
                                          const AuditNames& names);
// Records a request that a front door refused before it became a call.
void audit_refusal(const LocalPeer& peer, std::string_view call, std::string_view object,
                   const Error& error);
// Records an action that is no call. The words of `object` must come from audit_word().
void audit_action(const LocalPeer& peer, std::string_view action, const std::string& object,
                  const Status& result);

}  // namespace shoal::api

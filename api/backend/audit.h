// The audit trail: one log line for each call that audit_rules.h selects, when the call ends.
//
// Thread rule: any thread.
#pragma once

#include <memory>

#include "proto/rpc/call.h"

namespace shoal::api {

void audit_call(rpc::Call& call);
// Returns the stream that the handler must use.
std::shared_ptr<rpc::Stream> audit_stream(std::shared_ptr<rpc::Stream> stream);
// Records a request that a front door refused before it became a call.
void audit_refusal(const LocalPeer& peer, std::string_view call, std::string_view object,
                   const Error& error);

}  // namespace shoal::api

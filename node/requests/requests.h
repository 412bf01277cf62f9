// Translates the requests of api::Lifecycle into operations of the membership core, and their
// results into responses.
//
// Thread rule: serve_backup() runs on the strand, and the others on the lifecycle thread.
#pragma once

#include "api/backend/lifecycle.h"
#include "node/context.h"

namespace shoal::node {

Result<control::InitResponse> serve_init(Context& c, const control::InitRequest& request);
void serve_join(Context& c, const control::JoinRequest& request,
                const api::Done<control::JoinResponse>& done);
Result<control::RestoreResponse> serve_restore(Context& c, const control::RestoreChunk& file);
void serve_backup(const Context& c, const api::Done<control::BackupChunk>& done);

}  // namespace shoal::node

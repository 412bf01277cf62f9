// Explains the parts of a Dockerfile that the host's buildah is too old for. Distributions patch
// features out, so buildah's behavior decides, and not its version.
//
// Thread rule: any thread that may block.
#pragma once

#include "containers/builds/buildah.h"

namespace shoal::worker {

// Fails unless buildah knows here-documents. An older one would run their lines as instructions,
// which no limit has counted.
Status check_here_documents(const Buildah& buildah, const Buildah::Call& call);

// Adds the remedy to an error in which buildah rejects the Dockerfile's syntax.
Error explain_newer_syntax(Error error);

}  // namespace shoal::worker

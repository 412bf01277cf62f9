// Turns skopeo's complaints into errors that a caller can branch on. skopeo has one exit code for
// all failures, so the text is all there is. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/types/error.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Returns one of these, with a message that contains no credentials and no control characters:
//   kNotFound          The registry has no such repository, tag or digest.
//   kUnauthenticated   The registry wants credentials, or has rejected `auth`.
//   kUnavailable       The registry is unreachable, untrusted or overloaded.
//   kPermissionDenied  The host's policy.json or registries.conf forbids the image.
//   kDataLoss          The content does not match its digest.
//   kInternal          Anything else.
Error registry_error(std::string_view complaint, const std::string& host,
                     const containers::RegistryAuth& auth);

// Returns kPermissionDenied for a registry that only a subnet makes insecure, and that refers to
// the HOST[:PORT] `other`. That is empty if it is unknown.
Error outside_subnets_error(const std::string& host, const std::string& other);

// Returns whether a connection broke or the registry failed in a way that a retry may cure.
bool is_transient_registry_error(const Error& error);
// Returns whether a push lost its registry after the first request.
bool is_broken_upload(const Error& error);
// Returns whether the registry answered with status 429. Like Docker, Shoal does not retry that.
bool is_rate_limit(const Error& error);
// Returns whether a line of skopeo's debug log says that this registry answered with status 429.
// After a mirror's, skopeo goes on to the registry.
bool logs_rate_limit(std::string_view line, const std::string& host);

}  // namespace shoal::worker

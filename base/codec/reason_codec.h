// Carries the reason of an error from one process to another, in a gRPC status or a call frame.
//
// Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/types/error.h"

namespace shoal {

// The longest image reference fits, and gRPC's 8 KiB of trailers keep room for the message.
inline constexpr size_t kMaxErrorSubjectBytes = 512;

// Returns the reason's number, followed by a space and the subject if there is one: "21 web".
std::string encode_reason(const Error& error);
// A number from a later version is kept, so that it can be passed on. Malformed text adds nothing.
Error with_encoded_reason(Error error, std::string_view encoded);

// For an error that gRPC itself reported.
Error with_grpc_reason(Error error);

}  // namespace shoal

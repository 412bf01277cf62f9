// Explains why protobuf refused a message that contains text in another encoding than UTF-8.
#pragma once

#include <google/protobuf/descriptor.h>

#include <string>

namespace shoal::rpc {

// Returns the path of the first string field in the serialized message that is not valid UTF-8,
// such as "spec.labels.value". Returns an empty string if there is none.
std::string field_with_invalid_text(const google::protobuf::Descriptor& type,
                                    const std::string& bytes);

}  // namespace shoal::rpc

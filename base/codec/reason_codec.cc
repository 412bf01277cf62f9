#include "base/codec/reason_codec.h"

#include "base/codec/unicode.h"
#include "base/types/error_reason.h"
#include "base/types/number.h"

namespace shoal {

std::string encode_reason(const Error& error) {
  std::string encoded = std::to_string(static_cast<uint16_t>(error.reason));
  if (error.subject.empty()) return encoded;
  return encoded.append(" ").append(utf8_prefix(error.subject, kMaxErrorSubjectBytes));
}

Error with_encoded_reason(Error error, std::string_view encoded) {
  const std::string_view digits = encoded.substr(0, encoded.find(' '));
  const auto number = parse_number<uint16_t>(digits);
  if (!number) return error;
  error.reason = static_cast<ErrorReason>(*number);
  if (digits.size() < encoded.size()) {
    error.subject = utf8_prefix(encoded.substr(digits.size() + 1), kMaxErrorSubjectBytes);
  }
  return error;
}

Error with_grpc_reason(Error error) {
  if (error.code == ErrorClass::kUnimplemented && error.message.empty()) {
    error.reason = ErrorReason::kUnknownMethod;
  } else if (error.code == ErrorClass::kDeadlineExceeded && error.message == "Deadline Exceeded") {
    error.reason = ErrorReason::kCallTimedOut;
  }
  return error;
}

}  // namespace shoal

#include "base/codec/reason_codec.h"

#include <array>
#include <charconv>
#include <memory>
#include <utility>

#include "base/codec/unicode.h"
#include "base/types/error_reason.h"

namespace shoal {
namespace {

// Matches a message of the class `code` that begins with `start` and has `later` after that.
struct ReleasedMessage {
  ErrorClass code;
  std::string_view start;
  std::string_view later;
  ErrorReason reason;
  bool has_subject = false;      // The subject is the text between the two.
  const char* prefix = nullptr;  // Docker's clients look for these words, which the message lacks.
};

// These versions are released, so a row never changes when today's message is reworded.
constexpr auto kReleasedMessages = [] {
  using enum ErrorClass;
  using enum ErrorReason;
  return std::to_array<ReleasedMessage>({
      // An older leader answers a forwarded call.
      {kConflict, "update out of sequence", "", kOutOfSequence},
      {kConflict, "service \"", "\" was changed by someone else", kOutOfSequence, false,
       "update out of sequence"},
      {kConflict, "network prefix ", " is ambiguous: ", kAmbiguousPrefix},
      {kConflict, "port ", " is already in use by service ", kPortInUse},
      {kAlreadyExists, "network \"", "\" already exists", kNameInUse, true},
      {kAlreadyExists, "service \"", "\" already exists", kNameInUse, true},
      {kNotFound, "no such service: ", "", kNoSuchService},
      {kInvalidArgument, "unknown driver ", "", kUnknownDriver},
      {kUnimplemented, "cannot rotate the root CA, because an older shoald", "", kOlderNodes},
      // An older daemon that was not restarted yet answers the command line.
      {kNotFound, "No such image: ", ": ", kNoSuchImage, true},
      {kNotFound, "Could not find the file ", "", kNoSuchFile},
      {kInvalidArgument, "exec", "executable file not found", kCommandNotFound},
      {kInvalidArgument, "", "no such file or directory", kCommandNotFound},
      {kInvalidArgument, "exec", "permission denied", kCommandNotExecutable},
      {kInternal, "OCI runtime exec failed", "permission denied", kCommandNotExecutable},
  });
}();

}  // namespace

std::string encode_reason(const Error& error) {
  std::string encoded = std::to_string(static_cast<uint16_t>(error.reason));
  if (error.subject.empty()) return encoded;
  return encoded.append(" ").append(utf8_prefix(error.subject, kMaxErrorSubjectBytes));
}

Error with_encoded_reason(Error error, std::string_view encoded) {
  const std::string_view digits = encoded.substr(0, encoded.find(' '));
  const char* const end = std::to_address(digits.end());
  uint16_t number = 0;
  const auto [stop, failure] = std::from_chars(std::to_address(digits.begin()), end, number);
  if (failure != std::errc() || stop != end) return error;
  error.reason = static_cast<ErrorReason>(number);
  if (digits.size() < encoded.size()) {
    error.subject = utf8_prefix(encoded.substr(digits.size() + 1), kMaxErrorSubjectBytes);
  }
  return error;
}

Error with_released_reason(Error error) {
  for (const ReleasedMessage& row : kReleasedMessages) {
    if (error.code != row.code || !error.message.starts_with(row.start)) continue;
    const size_t from = row.start.size();
    const size_t at = error.message.find(row.later, from);
    if (at == std::string::npos) continue;
    error = error.because(row.reason, row.has_subject ? error.message.substr(from, at - from) : "");
    return row.prefix == nullptr ? error : error.wrap(row.prefix);
  }
  // The released versions pass gRPC's errors on as their own.
  return with_grpc_reason(std::move(error));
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

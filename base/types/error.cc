#include "base/types/error.h"

#include "base/types/check.h"

namespace shoal {

std::string_view to_string(ErrorClass error_class) {
  switch (error_class) {
    case ErrorClass::kInvalidArgument:
      return "invalid_argument";
    case ErrorClass::kNotFound:
      return "not_found";
    case ErrorClass::kAlreadyExists:
      return "already_exists";
    case ErrorClass::kConflict:
      return "conflict";
    case ErrorClass::kUnauthenticated:
      return "unauthenticated";
    case ErrorClass::kPermissionDenied:
      return "permission_denied";
    case ErrorClass::kResourceExhausted:
      return "resource_exhausted";
    case ErrorClass::kUnavailable:
      return "unavailable";
    case ErrorClass::kDeadlineExceeded:
      return "deadline_exceeded";
    case ErrorClass::kDataLoss:
      return "data_loss";
    case ErrorClass::kUnimplemented:
      return "unimplemented";
    case ErrorClass::kInternal:
      return "internal";
  }
  return "internal";
}

Error::Error() = default;
Error::Error(ErrorClass error_class, std::string text)
    : code(error_class), message(std::move(text)) {}
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

Error Error::wrap(std::string_view context) const {
  Error wrapped = *this;
  wrapped.message = std::string(context) + ": " + message;
  return wrapped;
}

Error Error::because(ErrorReason why, std::string about) const {
  Error explained = *this;
  explained.reason = why;
  explained.subject = std::move(about);
  return explained;
}

Error invalid_argument(std::string message) {
  return {ErrorClass::kInvalidArgument, std::move(message)};
}
Error not_found(std::string message) { return {ErrorClass::kNotFound, std::move(message)}; }
Error already_exists(std::string message) {
  return {ErrorClass::kAlreadyExists, std::move(message)};
}
Error conflict(std::string message) { return {ErrorClass::kConflict, std::move(message)}; }
Error unauthenticated(std::string message) {
  return {ErrorClass::kUnauthenticated, std::move(message)};
}
Error permission_denied(std::string message) {
  return {ErrorClass::kPermissionDenied, std::move(message)};
}
Error resource_exhausted(std::string message) {
  return {ErrorClass::kResourceExhausted, std::move(message)};
}
Error unavailable(std::string message) { return {ErrorClass::kUnavailable, std::move(message)}; }
Error deadline_exceeded(std::string message) {
  return {ErrorClass::kDeadlineExceeded, std::move(message)};
}
Error data_loss(std::string message) { return {ErrorClass::kDataLoss, std::move(message)}; }
Error unimplemented(std::string message) {
  return {ErrorClass::kUnimplemented, std::move(message)};
}
Error internal_error(std::string message) { return {ErrorClass::kInternal, std::move(message)}; }

Error ErrorList::join() const {
  SHOAL_CHECK(!errors_.empty(), "join of an empty error list");
  Error joined = errors_.front();
  for (size_t i = 1; i < errors_.size(); ++i) joined.message += "; " + errors_[i].message;
  return joined;
}

}  // namespace shoal

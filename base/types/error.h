// Error: what the environment did to us, told to whoever asked.
//
// The class is what a caller may branch on; it maps one to one to a gRPC status, a Docker API
// status and an exit code of `shoal` (docs/reference/errors.md). The message is one sentence for a
// person that says what to do.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace shoal {

enum class ErrorClass {
  kInvalidArgument,    // the request can never succeed as written
  kNotFound,           // the named thing does not exist
  kAlreadyExists,      // the name, address or port is taken
  kConflict,           // the thing exists and its state forbids this (in use, already in a cluster)
  kUnauthenticated,    // who are you: token or certificate missing, wrong or expired
  kPermissionDenied,   // we know you, and you may not
  kResourceExhausted,  // a pool, queue or bound is full
  kUnavailable,        // no leader, no connection: it did not happen, and later may succeed
  kDeadlineExceeded,   // it took too long or the answer was lost; it may or may not have happened
  kDataLoss,           // stored or received data is corrupt
  kUnimplemented,      // this kernel, node or version lacks it
  kInternal,           // a bug or an unexpected refusal by the system
};

// The word used in JSON output and logs, e.g. "not_found".
std::string_view to_string(ErrorClass error_class);

// Defined in error_reason.h, so that a new reason recompiles only the code that names reasons.
enum class ErrorReason : uint16_t;

// The special members are not inline, because nearly every function returns errors: inline copies
// would lengthen the build, and speed up only the failures.
struct Error {
  Error();
  Error(ErrorClass error_class, std::string text);
  Error(const Error&);
  Error(Error&&) noexcept;
  Error& operator=(const Error&);
  Error& operator=(Error&&) noexcept;
  ~Error();

  ErrorClass code = ErrorClass::kInternal;
  std::string message;
  // For callers that must tell errors of one class apart. Most errors have none.
  ErrorReason reason{};
  // The name or value that the reason is about, where error_reason.h says so.
  std::string subject;

  // The same class with `context` put before the message: "context: message".
  Error wrap(std::string_view context) const;
  // The same error with a reason.
  Error because(ErrorReason why, std::string about = {}) const;

  friend bool operator==(const Error&, const Error&) = default;
};

Error invalid_argument(std::string message);
Error not_found(std::string message);
Error already_exists(std::string message);
Error conflict(std::string message);
Error unauthenticated(std::string message);
Error permission_denied(std::string message);
Error resource_exhausted(std::string message);
Error unavailable(std::string message);
Error deadline_exceeded(std::string message);
Error data_loss(std::string message);
Error unimplemented(std::string message);
Error internal_error(std::string message);

// Several failures of one teardown or validation, kept in order.
class ErrorList {
 public:
  void add(Error error) { errors_.push_back(std::move(error)); }
  bool empty() const { return errors_.empty(); }
  const std::vector<Error>& errors() const { return errors_; }
  // The class of the first error and all messages joined with "; ". Must not be empty.
  Error join() const;

 private:
  std::vector<Error> errors_;
};

}  // namespace shoal

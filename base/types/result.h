// Result<T>: a value or an Error. Result<void> is written Status.
//
//   Result<Ip> ip = Ip::parse(text);
//   if (!ip) return ip.error();
//   use(*ip);
//
//   Prefix prefix = SHOAL_TRY(Prefix::parse(text));   // returns the error from the enclosing
//   function
#pragma once

#include <new>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/types/check.h"
#include "base/types/error.h"

namespace shoal {

template <typename T>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::move(value)), ok_(true) {}       // NOLINT: implicit
  Result(Error error) : error_(std::move(error)), ok_(false) {}  // NOLINT: implicit
  Result(const Result& other) requires std::is_copy_constructible_v<T> : ok_(other.ok_) {
    if (ok_) {
      new (&value_) T(other.value_);
    } else {
      new (&error_) Error(other.error_);
    }
  }
  Result(Result&& other) noexcept { take(other); }
  // The parameter is a copy, so it may come from the value that it replaces.
  Result& operator=(Result other) noexcept {
    destroy();
    take(other);
    return *this;
  }
  ~Result() { destroy(); }

  bool ok() const { return ok_; }
  explicit operator bool() const { return ok(); }

  T& value() & {
    SHOAL_CHECK(ok(), "value() of a failed Result");
    return value_;
  }
  const T& value() const& {
    SHOAL_CHECK(ok(), "value() of a failed Result");
    return value_;
  }
  T&& value() && {
    SHOAL_CHECK(ok(), "value() of a failed Result");
    return std::move(value_);
  }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  const Error& error() const {
    SHOAL_CHECK(!ok(), "error() of a successful Result");
    return error_;
  }

 private:
  void take(Result& other) {
    ok_ = other.ok_;
    if (ok_) {
      new (&value_) T(std::move(other.value_));
    } else {
      new (&error_) Error(std::move(other.error_));
    }
  }
  void destroy() {
    if (ok_) {
      value_.~T();
    } else {
      error_.~Error();
    }
  }

  // A std::variant instantiates dozens of templates for each T, which slows down the build.
  union {
    T value_;
    Error error_;
  };
  bool ok_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}  // NOLINT: implicit

  bool ok() const { return !error_.has_value(); }
  explicit operator bool() const { return ok(); }
  void value() const { SHOAL_CHECK(ok(), "value() of a failed Status"); }
  const Error& error() const {
    SHOAL_CHECK(!ok(), "error() of a successful Status");
    return *error_;
  }

 private:
  std::optional<Error> error_;
};

using Status = Result<void>;

inline Status ok_status() { return Status(); }

}  // namespace shoal

// The value of a Result, or a return of its error from the enclosing function (which returns a
// Result too).
#define SHOAL_TRY(expression)                                    \
  ({                                                             \
    auto&& shoal_try_result = (expression);                      \
    if (!shoal_try_result.ok()) return shoal_try_result.error(); \
    std::move(shoal_try_result).value();                         \
  })

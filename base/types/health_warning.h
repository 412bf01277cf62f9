// A condition that Shoal cannot cure by itself, and that an operator has to know about.
#pragma once

#include <compare>
#include <string>
#include <string_view>
#include <utility>

#include "base/types/codes.h"

namespace shoal {

// A code of the table, or one that another node has sent and that this release may not know.
class WarningCode {
 public:
  WarningCode() = default;
  // NOLINTNEXTLINE(google-explicit-constructor): every Code is a WarningCode.
  WarningCode(Code code) : name_(info_of(code).name) {}
  static WarningCode received(std::string name) {
    WarningCode out;
    out.name_ = std::move(name);
    return out;
  }

  const std::string& name() const { return name_; }
  CodeInfo info() const { return info_of(name_); }

  friend bool operator==(const WarningCode&, const WarningCode&) = default;
  friend bool operator==(const WarningCode& code, std::string_view name) {
    return code.name_ == name;
  }
  friend auto operator<=>(const WarningCode&, const WarningCode&) = default;

 private:
  std::string name_;
};

struct HealthWarning {
  WarningCode code;
  std::string cause;
  std::string remedy;

  std::string text() const { return cause + ": " + remedy; }

  friend auto operator<=>(const HealthWarning&, const HealthWarning&) = default;
};

}  // namespace shoal

// Parses the two arguments of `shoal why`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/types/ip.h"
#include "base/types/result.h"

namespace shoal::diagnose::why {

// [KIND/]NAME[@NODE], or an address.
struct Reference {
  enum class Kind : uint8_t { kAny, kContainer, kService, kTask, kNode };
  Kind kind = Kind::kAny;
  std::string name;  // for an address, its text
  std::string node;
  std::optional<Ip> address;

  bool allows(Kind other) const { return kind == Kind::kAny || kind == other; }
  // A program could pass a plain name to its resolver.
  bool is_plain_name() const { return kind == Kind::kAny && node.empty() && !address; }
};

struct Destination : Reference {
  uint16_t port = 0;  // 0: none was given
  bool udp = false;
};

Result<Reference> parse_source(std::string_view text);
Result<Destination> parse_destination(std::string_view text);

}  // namespace shoal::diagnose::why

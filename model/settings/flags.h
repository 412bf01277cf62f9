// The flags of settings as the user typed them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace shoal::settings {

// The values of --NAME, or of --NAME-add and --NAME-rm in `service update`.
struct ListFlag {
  std::vector<std::string> add;
  std::vector<std::string> remove;
};

// kRun is also the scope of `create`, and kUpdate is that of `container update`.
enum class FlagScope : uint8_t { kRun, kUpdate, kServiceCreate, kServiceUpdate };

struct TypedFlags {
  FlagScope scope = FlagScope::kRun;
  std::map<std::string, ListFlag> values;  // The key is the long name, such as "--env".
};

// Tells the command line how to take a flag's values.
enum class FlagKind : uint8_t {
  kSwitch,      // The value is "true" or "false".
  kText,        // An empty value clears the setting.
  kValue,       // An empty value is the same as omitting the flag.
  kInteger,     // The value fits into an int64_t.
  kCount,       // The value fits into a uint32_t.
  kRatio,       // The value is a number from 0 to 1.
  kList,        // The flag is repeatable.
  kCreateList,  // The flag is repeatable, and `service update` does not have it.
  kPairs,       // The flag is repeatable, and each value is KEY=VALUE or KEY.
};

}  // namespace shoal::settings

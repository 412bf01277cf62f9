#include "base/template/lookup.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/template/characters.h"
#include "base/template/functions.h"

namespace shoal::gotemplate {
namespace {

// Docker's structs always have these fields, but its JSON omits them when they are empty.
constexpr std::array<std::string_view, 9> kOptionalFields = {
    "Health",     "Healthcheck", "ManagerStatus", "PreviousSpec", "UpdateStatus",
    "Replicated", "Global",      "ReplicatedJob", "GlobalJob"};

const Value* null_value() {
  static const Value kNull;
  return &kNull;
}

// Searching an object compares the key with each member's key.
Status spend_on_search(const Value& from, std::string_view key, Budget& budget) {
  constexpr size_t kMembersPerStep = 16;
  const auto* object = from.as_object();
  const size_t steps = 1 + (object == nullptr ? 0 : object->size() / kMembersPerStep);
  return spend(budget, steps, steps * key.size());
}

Error unknown_field(const Value& from, std::string_view name) {
  constexpr size_t kMaxListed = 1000;  // bytes
  const std::string start = "field " + excerpt(name) + " is not known";
  const auto* object = from.as_object();
  if (object == nullptr) return invalid_argument(start + " in a value of type " + type_name(from));
  if (object->empty()) return invalid_argument(start + " in an empty map");
  std::string known;
  for (const auto& [key, value] : *object) {
    if (known.size() > kMaxListed) break;
    known += (known.empty() ? "" : ", ") + escape_controls(key);
  }
  return invalid_argument(start + "; the fields are: " + known);
}

}  // namespace

Status spend(Budget& budget, size_t steps, size_t bytes) {
  if (steps > budget.steps) return invalid_argument("it takes too many steps");
  if (bytes > budget.bytes) return invalid_argument("it processes too much text");
  budget.steps -= steps;
  budget.bytes -= bytes;
  return ok_status();
}

Result<const Value*> select_fields(const Value& from, std::span<const std::string> fields,
                                   Dialect dialect, bool in_condition, Budget& budget) {
  const bool format = dialect == Dialect::kFormat;
  const Value* at = &from;
  for (size_t i = 0; i < fields.size(); ++i) {
    SHOAL_TRY(spend_on_search(*at, fields[i], budget));
    const Value* next = at->find(fields[i]);
    if (next == nullptr && format && fields[i] == "ID") next = at->find("Id");
    if (i + 1 < fields.size() && (next == nullptr || next->as_object() == nullptr)) {
      // The rest may be one key that contains dots, as in .Labels.com.example.tier.
      std::string key = fields[i];
      for (const std::string& field : fields.subspan(i + 1)) key.append(".").append(field);
      SHOAL_TRY(spend_on_search(*at, key, budget));
      if (const Value* whole = at->find(key)) return whole;
    }
    if (next != nullptr) {
      at = next;
      continue;
    }
    const bool optional = at->is_null() || (i > 0 && fields[i - 1] == "Labels") ||
                          std::ranges::count(kOptionalFields, fields[i]) != 0;
    if (format && in_condition && optional) return null_value();
    // Only the root of a tag's data is a struct.
    if (dialect == Dialect::kLogTag && at->as_object() != nullptr &&
        at->find("FullID") == nullptr) {
      return null_value();
    }
    return unknown_field(*at, fields[i]);
  }
  return at;
}

Result<const Value*> select_index(const Value& from, const Value& key, Budget& budget) {
  static const Value kEmptyString = "";
  const auto* name = key.as<std::string>();
  if (const auto* object = from.as_object(); object != nullptr && name != nullptr) {
    SHOAL_TRY(spend_on_search(from, *name, budget));
    if (const Value* found = from.find(*name)) return found;
    const bool strings = std::ranges::all_of(*object, [](const Value::Object::value_type& member) {
      return member.second.as<std::string>() != nullptr;
    });
    return strings ? &kEmptyString : null_value();
  }
  // Docker's nil maps are null here.
  if (from.is_null() && name != nullptr) return &kEmptyString;
  const auto* array = from.as_array();
  const std::optional<int64_t> position = integer_of(key);
  if (array == nullptr || !position) {
    return invalid_argument("cannot index " + type_name(from) + " with " + type_name(key));
  }
  if (*position < 0 || static_cast<size_t>(*position) >= array->size()) {
    return invalid_argument("index " + std::to_string(*position) + " is out of range for length " +
                            std::to_string(array->size()));
  }
  return &(*array)[static_cast<size_t>(*position)];
}

}  // namespace shoal::gotemplate

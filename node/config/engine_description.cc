#include "node/config/engine_description.h"

#include <vector>

#include "model/generic_resources.h"
#include "node/config/value_errors.h"

namespace shoal::node {
namespace {

// A manager refuses a node whose engine labels and generic resources exceed 16 KiB together.
// Each of the two lists gets less than half of that.
constexpr size_t kMaxListBytes = 7U << 10;
constexpr size_t kEntryOverhead = 16;  // the encoding of one entry, at most

Result<std::vector<std::string>> bounded_entries(const Value& value, std::string_view key) {
  std::vector<std::string> out;
  size_t bytes = 0;
  for (const Value& each : SHOAL_TRY(as<List>(value, key, "a list of strings"))) {
    out.push_back(SHOAL_TRY(as<std::string>(each, key, "a list of strings")));
    bytes += out.back().size() + kEntryOverhead;
  }
  if (bytes <= kMaxListBytes) return out;
  return wrong(value, key,
               "the list is too long: the limit is " + std::to_string(kMaxListBytes) +
                   " bytes, and each entry counts " + std::to_string(kEntryOverhead) + " more");
}

}  // namespace

Result<manager::Labels> engine_labels_of(const Value& value, std::string_view key) {
  manager::Labels out;
  for (const std::string& text : SHOAL_TRY(bounded_entries(value, key))) {
    const size_t equals = text.find('=');
    if (equals == std::string::npos) {
      return wrong(value, key, "invalid label " + told(text) + ": expected KEY=VALUE");
    }
    const auto [label, added] = out.emplace(text.substr(0, equals), text.substr(equals + 1));
    if (!added && label->second != text.substr(equals + 1)) {
      return wrong(value, key, "label " + told(label->first) + " has two values: remove one");
    }
  }
  return out;
}

Result<manager::GenericResources> generic_resources_of(const Value& value, std::string_view key) {
  manager::GenericResources out;
  for (const std::string& text : SHOAL_TRY(bounded_entries(value, key))) {
    const auto resource = manager::parse_generic_resource(text);
    if (!resource) return wrong(value, key, resource.error().message);
    out.push_back(*resource);
  }
  if (const Status valid = manager::check_offered(out); !valid) {
    return wrong(value, key, valid.error().message);
  }
  return out;
}

}  // namespace shoal::node

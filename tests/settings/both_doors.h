// Helpers for the tests that send every row of a table through both front doors.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "base/types/strings.h"
#include "model/settings/setting.h"

namespace shoal::settings {

// A row's name is its JSON path, or its flag if it has no path.
inline std::string row_name(const Setting& row) {
  if (row.json != nullptr) return row.json;
  if (row.service_json != nullptr) return row.service_json;
  return row.long_flag(row.flag != nullptr ? FlagScope::kRun : FlagScope::kServiceCreate);
}

// Calls `check` with each row and each sample whose member `row` names it. A row without a sample
// fails the test, and so does a sample without a row.
template <typename Samples, typename Check>
void for_each_sample(std::span<const Setting> rows, const Samples& samples, const Check& check) {
  size_t used = 0;
  for (const Setting& row : rows) {
    SCOPED_TRACE(row_name(row));
    const size_t before = used;
    for (const auto& sample : samples) {
      if (sample.row != row_name(row)) continue;
      ++used;
      check(row, sample);
    }
    EXPECT_GT(used, before) << "this row has no sample";
  }
  EXPECT_EQ(used, std::size(samples)) << "a sample names no row";
}

inline Value json_value(const std::string& text) { return JsonInput::parse(text).value().value(); }

inline JsonInput input_of_value(const Value& value) {
  return JsonInput::parse(value.json()).value();
}

// Returns the compact JSON at a dotted path, or "missing".
inline std::string json_at(const Value& document, std::string_view path) {
  const Value* value = &document;
  for (const std::string_view key : split(path, '.')) {
    if (value != nullptr) value = value->find(key);
  }
  return value == nullptr ? "missing" : value->json();
}

}  // namespace shoal::settings

#include "model/settings/kinds.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <cstdlib>

#include "base/codec/text.h"
#include "base/runtime/duration.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/settings/option_values.h"

namespace shoal::settings {
namespace {

Value plain_input_value(const JsonInput& in, const google::protobuf::FieldDescriptor& field) {
  using Type = google::protobuf::FieldDescriptor;
  if (field.is_map()) {
    const std::map<std::string, std::string> pairs = in.string_map();
    return Value::Object(pairs.begin(), pairs.end());
  }
  if (field.is_repeated()) {
    const std::vector<std::string> items = in.strings();
    return Value::Array(items.begin(), items.end());
  }
  switch (field.cpp_type()) {
    case Type::CPPTYPE_BOOL:
      return in.boolean();
    case Type::CPPTYPE_INT32:
      return std::clamp<int64_t>(in.int64(), INT32_MIN, INT32_MAX);
    case Type::CPPTYPE_INT64:
      return in.int64();
    case Type::CPPTYPE_UINT32:
      return in.uint32();
    case Type::CPPTYPE_UINT64:
      return in.uint64();
    case Type::CPPTYPE_DOUBLE:
      return in.number();
    default:
      return in.string();
  }
}

Status store_flag(const FlagValue& value, const Value& parsed) {
  value.field.set(value.message, parsed);
  return ok_status();
}

Status set_flag_cpus(const FlagValue& value) {
  return store_flag(value, SHOAL_TRY(parse_cpus(value.flag, value.text)));
}

Status set_flag_ratio(const FlagValue& value) {
  return store_flag(value, std::strtod(value.text.c_str(), nullptr));
}

Status add_flag_pair(const FlagValue& value) {
  if (!value.is_last()) return ok_status();
  Value pairs = value.field.get(value.message);
  for (const std::string& text : value.added()) pairs.set(pair_key(text), pair_value(text));
  return store_flag(value, pairs);
}

Status remove_flag_pair(const FlagValue& value) {
  Value pairs = value.field.get(value.message);
  std::erase_if(*pairs.mutable_object(),
                [&](const auto& each) { return each.first == value.text; });
  return store_flag(value, pairs);
}

Status read_chosen(const Reading& reading) {
  if (!reading.in.present()) return ok_status();
  reading.field.set(reading.message, read_choice(reading.in, reading.setting.choices));
  return ok_status();
}

// A number that a newer version added shows as the first choice.
Value write_chosen(const Writing& writing) {
  const Value value = write_plain(writing);
  const auto index = static_cast<size_t>(value.as<bool>() ? !is_zero(value) : integer_of(value));
  const std::vector<std::string_view> words = split(writing.setting.choices, ' ');
  return std::string(words[index < words.size() ? index : 0]);
}

Status set_flag_choice(const FlagValue& value) {
  const std::vector<std::string_view> words = split(value.setting.choices, ' ');
  const auto word = std::ranges::find(words, value.text);
  if (word != words.end()) return store_flag(value, word - words.begin());
  return invalid_argument("invalid value \"" + excerpt(value.text) + "\" for " + value.flag +
                          ": expected one of: " + value.setting.choices);
}

}  // namespace

constexpr Codec kBool{read_plain, write_plain, FlagKind::kSwitch, set_flag_bool};
constexpr Codec kText{read_plain, write_plain, FlagKind::kText, set_flag_text};
constexpr Codec kWord{read_plain, write_plain, FlagKind::kValue, set_flag_text};
constexpr Codec kInteger{read_plain, write_plain, FlagKind::kInteger, set_flag_integer};
constexpr Codec kCount{read_not_negative, write_plain, FlagKind::kCount, set_flag_count};
constexpr Codec kBytes{read_plain, write_plain, FlagKind::kValue, set_flag_bytes};
constexpr Codec kDuration{read_plain, write_plain, FlagKind::kValue, set_flag_duration};
constexpr Codec kCpus{read_not_negative, write_plain, FlagKind::kValue, set_flag_cpus};
constexpr Codec kRatio{read_plain, write_plain, FlagKind::kRatio, set_flag_ratio};
constexpr Codec kList{read_plain, write_plain, FlagKind::kList, add_flag_entry, remove_flag_entry};
constexpr Codec kMap{read_plain, write_plain, FlagKind::kPairs, add_flag_pair, remove_flag_pair};
constexpr Codec kChoice{read_chosen, write_chosen, FlagKind::kValue, set_flag_choice};

Status read_plain(const Reading& reading) {
  if (!reading.in.present()) return ok_status();
  reading.field.set(reading.message, plain_input_value(reading.in, reading.field.descriptor()));
  return ok_status();
}

Status read_not_negative(const Reading& reading) {
  if (reading.in.number() < 0) reading.in.reject("the value must not be negative");
  return read_plain(reading);
}

Value write_plain(const Writing& writing) { return writing.field.get(writing.message); }

Status set_flag_bool(const FlagValue& value) { return store_flag(value, value.text == "true"); }

Status set_flag_text(const FlagValue& value) { return store_flag(value, value.text); }

Status set_flag_integer(const FlagValue& value) {
  const auto number = parse_number<int64_t>(value.text);
  if (!number) {
    return invalid_argument("invalid value \"" + excerpt(value.text) + "\" for " + value.flag +
                            ": expected an integer");
  }
  const bool narrow =
      value.field.descriptor().cpp_type() == google::protobuf::FieldDescriptor::CPPTYPE_INT32;
  return store_flag(value, narrow ? std::clamp<int64_t>(*number, INT32_MIN, INT32_MAX) : *number);
}

Status set_flag_count(const FlagValue& value) {
  return store_flag(value, SHOAL_TRY(parse_unsigned(value.flag, value.text)));
}

Status set_flag_bytes(const FlagValue& value) {
  return store_flag(value, SHOAL_TRY(parse_bytes(value.text)));
}

Status set_flag_duration(const FlagValue& value) {
  return store_flag(value, int64_t{SHOAL_TRY(parse_duration(value.text)).count()});
}

Status add_flag_entry(const FlagValue& value) {
  SHOAL_TRY(remove_flag_entry(value));
  Value items = value.field.get(value.message);
  items.push(value.text);
  return store_flag(value, items);
}

Status remove_flag_entry(const FlagValue& value) {
  Value items = value.field.get(value.message);
  std::erase_if(*items.mutable_array(),
                [&](const Value& item) { return item.text() == value.text; });
  return store_flag(value, items);
}

int read_choice(const JsonInput& in, std::string_view choices) {
  const std::string text = in.string();
  const std::vector<std::string_view> words = split(choices, ' ');
  for (size_t index = 0; index < words.size(); ++index) {
    if (equal_ignoring_case(text, words[index])) return static_cast<int>(index);
  }
  if (text.empty()) return 0;
  in.reject(format("invalid value \"{}\": expected {}", excerpt(text), join(words, ", ")));
  return 0;
}

std::string pair_key(const std::string& text, char separator) {
  return text.substr(0, text.find(separator));
}

std::string pair_value(const std::string& text) {
  const size_t equals = text.find('=');
  return equals == std::string::npos ? "" : text.substr(equals + 1);
}

}  // namespace shoal::settings

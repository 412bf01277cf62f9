// The codecs of the settings that have no effect in Shoal. Templates and scripts expect their
// members, and tools such as Ansible recreate a container if a value does not read back.
#include "base/types/strings.h"
#include "model/settings/container_codecs.h"

namespace shoal::settings {
namespace {

// A recorded setting is stored under the last part of its path.
std::string recorded_key(const Setting& row) {
  const std::string_view path = row.json;
  return std::string(path.substr(path.rfind('.') + 1));
}

// Returns false for a value that is not among the row's choices.
bool record_text(const Setting& row, const std::string& text, Message& message) {
  if (text.empty()) return true;
  (*spec_of(message).mutable_client_settings())[recorded_key(row)] = text;
  return row.choices == nullptr || std::ranges::contains(split(row.choices, ' '), text);
}

Status read_recorded(const Reading& reading) {
  if (!record_text(reading.setting, reading.in.string(), reading.message)) {
    reading.in.reject(reading.setting.refusal);
  }
  return ok_status();
}

Status set_recorded(const FlagValue& value) {
  if (record_text(value.setting, value.text, value.message)) return ok_status();
  return invalid_argument(value.setting.refusal);
}

Value write_recorded(const Writing& writing) {
  const auto& all = spec_of(writing.message).client_settings();
  const auto found = all.find(recorded_key(writing.setting));
  if (found != all.end()) return found->second;
  return writing.setting.default_text == nullptr ? "" : writing.setting.default_text;
}

Status read_refused(const Reading& reading) {
  if (reading.in.has_value()) reading.in.reject(reading.setting.refusal);
  return ok_status();
}

Status read_ignored(const Reading& reading) {
  if (reading.setting.codec->sent(reading.in).is_null()) return ok_status();
  reading.warnings.push_back(reading.in.path() + " is not supported and is ignored");
  return ok_status();
}

Value write_null(const Writing& /*writing*/) { return {}; }
Value write_zero(const Writing& /*writing*/) { return 0; }
Value write_off(const Writing& /*writing*/) { return false; }
Value write_empty(const Writing& /*writing*/) { return ""; }

Value unless_zero(Value value) { return is_zero(value) ? Value() : std::move(value); }

// Each value keeps the type that it has in Docker, because a Go client could not decode another.
Value sent_bool(const JsonInput& in) { return unless_zero(in.boolean()); }
Value sent_text(const JsonInput& in) { return unless_zero(in.string()); }
Value sent_list(const JsonInput& in) { return unless_zero(texts_value(in.strings())); }
Value sent_number(const JsonInput& in) { return unless_zero(in.int64()); }
Value sent_count(const JsonInput& in) { return unless_zero(in.uint64()); }

uint32_t io_weight(const JsonInput& in) {
  if (in.uint32() > UINT16_MAX) in.reject("expected an integer from 0 to 65535");
  return in.uint32();
}

Value sent_weight(const JsonInput& in) { return unless_zero(io_weight(in)); }

// Zero is a setting here, and clients send -1 for none.
Value sent_swappiness(const JsonInput& in) {
  return in.present() && in.int64() != -1 ? Value(in.int64()) : Value();
}

Value sent_weights(const JsonInput& in) {
  Value out;
  for (const JsonInput& item : in.items()) {
    out.push(
        Value::object({{"Path", item["Path"].string()}, {"Weight", io_weight(item["Weight"])}}));
  }
  return out;
}

Value sent_rates(const JsonInput& in) {
  Value out;
  for (const JsonInput& item : in.items()) {
    out.push(Value::object({{"Path", item["Path"].string()}, {"Rate", item["Rate"].uint64()}}));
  }
  return out;
}

}  // namespace

constexpr Codec kRecorded{read_recorded, write_recorded, FlagKind::kValue, set_recorded};
constexpr Codec kRefused{read_refused, write_null};
constexpr Codec kIgnoredBool{.read = read_ignored, .write = write_off, .sent = sent_bool};
constexpr Codec kIgnoredText{.read = read_ignored, .write = write_empty, .sent = sent_text};
constexpr Codec kIgnoredList{.read = read_ignored, .write = write_null, .sent = sent_list};
constexpr Codec kIgnoredNumber{.read = read_ignored, .write = write_zero, .sent = sent_number};
constexpr Codec kIgnoredCount{.read = read_ignored, .write = write_zero, .sent = sent_count};
constexpr Codec kIgnoredWeight{.read = read_ignored, .write = write_zero, .sent = sent_weight};
constexpr Codec kIgnoredSwappiness{
    .read = read_ignored, .write = write_null, .sent = sent_swappiness};
constexpr Codec kIgnoredWeights{.read = read_ignored, .write = write_null, .sent = sent_weights};
constexpr Codec kIgnoredRates{.read = read_ignored, .write = write_null, .sent = sent_rates};
constexpr Codec kBuildBool{.write = write_off, .sent = sent_bool};
constexpr Codec kBuildList{.write = write_null, .sent = sent_list};

}  // namespace shoal::settings

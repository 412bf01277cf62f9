// The codecs of plain values, and their functions, from which other codecs are composed.
#pragma once

#include <string>

#include "model/settings/setting.h"

namespace shoal::settings {

// In JSON, each of these is the field's own value. They differ in how they parse a flag.
extern const Codec kBool;
extern const Codec kText;      // An empty flag clears the field.
extern const Codec kWord;      // An empty flag is the same as no flag.
extern const Codec kInteger;   // A value beyond a 32-bit field is clamped, for the check to refuse.
extern const Codec kCount;     // The value must not be negative.
extern const Codec kBytes;     // "512m"
extern const Codec kDuration;  // "1m30s", in nanoseconds
extern const Codec kCpus;      // "1.5", in billionths of a CPU
extern const Codec kRatio;     // a double from 0 to 1
extern const Codec kList;      // Flags keep each entry once.
extern const Codec kMap;       // KEY=VALUE
// One of the row's `choices`. The field is an enumeration or a bool, and holds the word's index.
// JSON may have the word in any case, and an empty word is the first choice.
extern const Codec kChoice;

Status read_plain(const Reading& reading);
Status read_not_negative(const Reading& reading);
Value write_plain(const Writing& writing);
Status set_flag_bool(const FlagValue& value);
Status set_flag_text(const FlagValue& value);
Status set_flag_integer(const FlagValue& value);
Status set_flag_count(const FlagValue& value);
Status set_flag_bytes(const FlagValue& value);
Status set_flag_duration(const FlagValue& value);
Status add_flag_entry(const FlagValue& value);
Status remove_flag_entry(const FlagValue& value);

// Returns the index of the JSON value among the words of `choices`, and rejects any other value.
int read_choice(const JsonInput& in, std::string_view choices);

// These split KEY=VALUE. The value of a KEY alone is empty.
std::string pair_key(const std::string& text, char separator = '=');
std::string pair_value(const std::string& text);

}  // namespace shoal::settings

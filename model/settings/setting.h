// A Setting is one row of a table. It describes one setting of a container or a service for every
// front door: its protobuf field, its JSON paths, its flags, its default and its check. The row's
// Codec translates the value. kinds.h has the codecs of plain values.
//
// Rows are constant data, so adding flags to a command resolves no descriptor. A Table resolves the
// fields of its rows once, and applies an operation to all rows in their order.
//
// Thread rule: a Table is immutable.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/settings/field.h"
#include "model/settings/flags.h"
#include "model/settings/json_input.h"
#include "model/settings/shape.h"

namespace shoal::settings {

struct Setting;
using Warnings = std::vector<std::string>;

// Docker's documents that hold settings.
enum class Form : uint8_t {
  kContainer,  // The body of POST /containers/create: Config's members, and HostConfig.
  kUpdate,     // The body of POST /containers/ID/update: some of HostConfig's members.
  kService,    // A ServiceSpec.
};

// The arguments of a codec's functions. `message` is the root of the table's fields.
struct Reading {
  const Setting& setting;
  const Field& field;
  Form form;
  const JsonInput& in;  // The value at the row's path. It may be absent.
  const JsonInput& document;
  Message& message;
  Warnings& warnings;
};
struct Writing {
  const Setting& setting;
  const Field& field;
  Form form;
  const Message& message;
};
struct FlagValue {
  const Setting& setting;
  const Field& field;
  const std::string& flag;  // The long name, for errors.
  const std::string& text;
  const TypedFlags& all;
  Message& message;
  Warnings& warnings;

  // A codec whose cost grows with its field applies all values together with the last one.
  const std::vector<std::string>& added() const { return all.values.at(flag).add; }
  bool is_last() const { return &text == &added().back(); }
};

// A function is null if the rows with this codec do not need it.
struct Codec {
  // Reports a malformed value with in.reject(), which names the path, or returns an error.
  Status (*read)(const Reading&) = nullptr;
  Value (*write)(const Writing&) = nullptr;
  FlagKind flag_kind = FlagKind::kValue;
  Status (*add)(const FlagValue&) = nullptr;     // Applies one value of --NAME or --NAME-add.
  Status (*remove)(const FlagValue&) = nullptr;  // Applies one value of --NAME-rm.
  // Returns the value as Docker would store it, or null if there is nothing to keep. A container
  // keeps this value if write() does not reproduce it.
  Value (*sent)(const JsonInput&) = nullptr;
  // Applies all values of a flag together, in place of add() and remove().
  Status (*edit)(const ListFlag&, Message&) = nullptr;
};

// How a document shows a value that is null, false, 0, "", [] or {}.
enum class IfZero : uint8_t { kKeep, kNull, kOmit, kOmitNull };

// How an image provides a setting.
enum class FromImage : uint8_t {
  kNever,
  kIfUnset,
  kMerge,  // The image adds the variables or the map's entries whose keys the user did not give.
};

// A text is null if the setting lacks that path or that flag.
struct Setting {
  const char* field;  // See Field.
  const Codec* codec;
  const char* json = nullptr;          // The path in Form::kContainer, such as "HostConfig.Memory".
  const char* service_json = nullptr;  // The path in Form::kService.
  const char* flag = nullptr;          // The names for `create` and `run`, such as "-e,--env".
  const char* service_flag = nullptr;
  const char* help = nullptr;
  // If this is set, `service update` has --NAME-add and --NAME-rm instead of --NAME.
  const char* remove_help = nullptr;
  const char* choices = nullptr;       // The valid words, separated by spaces. See kChoice.
  const char* refusal = nullptr;       // The error for a value that Shoal does not support.
  const char* default_text = nullptr;  // The default, written as a value of the flag.
  IfZero if_zero = IfZero::kKeep;      // It applies to `json` only.
  bool updatable = false;              // Form::kUpdate and FlagScope::kUpdate have the setting.
  FromImage from_image = FromImage::kNever;
  Status (*check)(const Message&) = nullptr;
  const Shape* shape = nullptr;  // It applies to `service_json` only.
  bool create_only = false;      // `service update` lacks the flag.
  // Swarm lacks `service_json`, so Docker's clients drop it. An update that omits it keeps it.
  bool extension = false;

  // These return an empty string if the document or the command lacks the setting.
  std::string_view path(Form form) const;
  std::string flag_names(FlagScope scope) const;
  std::string long_flag(FlagScope scope) const;
};

class Table {
 public:
  Table(const google::protobuf::Descriptor& root, std::span<const Setting> rows);

  std::span<const Setting> rows() const { return rows_; }
  const Field& field_of(const Setting& row) const { return fields_[&row - rows_.data()]; }

  // An absent value leaves its field unchanged. The caller also checks document.status().
  Status read(Form form, const JsonInput& document, Message& message, Warnings& warnings) const;
  // Adds the settings to the object `document`.
  void write(Form form, const Message& message, Value& document) const;
  // Changes only the settings that `flags` names. Some flags read files or the environment.
  // Returns kInvalidArgument for a value that cannot be parsed.
  Status apply_flags(const TypedFlags& flags, Message& message, Warnings& warnings) const;
  // Sets each field that is unset and has a default.
  void apply_defaults(Message& message) const;
  // `image` has the type of `message`, and holds the image's values.
  void inherit(const Message& image, Message& message) const;

 private:
  std::span<const Setting> rows_;
  std::vector<Field> fields_;
};

// Returns the first error of the rows' checks.
Status check_settings(std::span<const Setting> rows, const Message& message);

// These take a dotted path. put_at() replaces the value, and creates the objects that lead to it.
JsonInput input_at(const JsonInput& document, std::string_view path);
void put_at(Value& document, std::string_view path, Value value);

}  // namespace shoal::settings

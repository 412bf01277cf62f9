// JsonInput reads a request body as Docker does: keys match in any case, unknown keys are ignored,
// and a missing value or null reads as the zero value of its type.
//
// A value of the wrong type also reads as zero, and the first such mistake is kept. A handler
// therefore reads all fields and then checks status() once:
//
//   const JsonInput body = SHOAL_TRY(exchange.json_body());
//   spec.set_tty(body["Tty"].boolean());
//   spec.set_network_mode(body["HostConfig"]["NetworkMode"].string());
//   SHOAL_TRY(body.status());
//
// Thread rule: all values of one document belong to one thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/template/value.h"
#include "base/types/result.h"

namespace shoal {

class JsonInput {
 public:
  // Returns kInvalidArgument for malformed or too deeply nested JSON. Empty text reads as null.
  static Result<JsonInput> parse(std::string_view text);
  // Returns an upper estimate of the bytes that the parsed form of `text` takes.
  static size_t parsed_size(std::string_view text);

  // Returns the member of an object. The member counts as read (see unread()).
  JsonInput operator[](std::string_view key) const;

  // Returns whether the value exists and is not null.
  bool present() const;
  // Returns whether the value is other than null, false, 0, "", [] or an object of such values.
  // Clients send most fields unasked with these zero values.
  bool has_value() const;
  bool is_string() const;

  bool boolean() const;
  int64_t int64() const;
  // These two also record a mistake for a number that is out of their range.
  uint64_t uint64() const;
  uint32_t uint32() const;
  double number() const;
  std::string string() const;
  // Decodes a base64 string, which is how Go writes a byte slice.
  std::string bytes() const;
  // Accepts an array of strings or a single string.
  std::vector<std::string> strings() const;
  std::map<std::string, std::string> string_map() const;
  std::vector<JsonInput> items() const;
  // Returns the members of an object whose keys are data, in their order. All count as read.
  std::vector<std::pair<std::string, JsonInput>> members() const;
  // Returns a copy. Everything inside the value counts as read.
  gotemplate::Value value() const;

  // Returns the place in the document, such as "HostConfig.Mounts[0].Type".
  const std::string& path() const { return path_; }
  // Records "PATH: reason" as a mistake of the whole document.
  void reject(std::string_view reason) const;
  // Returns the first mistake of the whole document as kInvalidArgument.
  Status status() const;
  // Returns the paths, at or below this value, of the members that have a value and that nobody
  // read. A handler returns them as warnings, so that no field is dropped silently.
  std::vector<std::string> unread() const;

 private:
  struct Document;
  JsonInput(std::shared_ptr<Document> document, const void* value, std::string path);

  std::shared_ptr<Document> document_;
  const void* value_;  // a boost::json::value or null; its header is slow to compile
  std::string path_;
};

}  // namespace shoal

// The settings of a container's log driver, which shoald writes for shoal-log before each start.
// Pure.
//
// `values` has the decoded log options (model/spec/log_config.h), and these keys:
//
//     json-path           for json-file: the log's path
//     driver              for collectors, as are the remaining keys
//     id, name, image-id, image-name, command, created   describe the container
//     tag                 the expanded tag
//     daemon-pid          The forwarder joins the namespaces of this process.
//     error-directory     Here the forwarder reports why it cannot deliver.
//
// A running shoald may start the shoal-log of a later version, so keys keep their meaning.
#pragma once

#include <string>
#include <string_view>

#include "base/types/number.h"
#include "containers/logs/log_line.h"

namespace shoal::worker {

inline constexpr char kLoggerConfigFile[] = "../log-config";  // relative to the directory io/
inline constexpr char kLogErrorDirectory[] = "/log-errors";   // below shoald's run directory

struct LoggerConfig {
  LogAttributes values;
  LogAttributes attributes;  // Every record or message has them.

  // Returns an empty string for a key that is absent.
  const std::string& operator[](const std::string& key) const {
    static const std::string none;
    const auto found = values.find(key);
    return found == values.end() ? none : found->second;
  }

  int64_t number(const std::string& key, int64_t otherwise = 0) const {
    return leading_number<int64_t>((*this)[key]).value_or(otherwise);
  }

  // Each of the two lines has the members of a JSON object.
  std::string text() const { return json_members(values) + "\n" + json_members(attributes) + "\n"; }

  static LoggerConfig parse(std::string_view text) {
    LoggerConfig out;
    for (LogAttributes* line : {&out.values, &out.attributes}) {
      for (std::string key; take_json_string(text, key) && text.starts_with(':'); key.clear()) {
        text.remove_prefix(1);
        take_json_string(text, (*line)[key]);
        if (text.starts_with(',')) text.remove_prefix(1);
      }
      if (text.starts_with('\n')) text.remove_prefix(1);
    }
    return out;
  }
};

}  // namespace shoal::worker

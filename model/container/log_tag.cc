#include "model/container/log_tag.h"

#include <cctype>

#include "base/template/template.h"
#include "model/quote.h"

namespace shoal {
namespace {

gotemplate::Value tag_map(const std::map<std::string, std::string>& entries) {
  return gotemplate::Value::object({entries.begin(), entries.end()});
}

}  // namespace

Result<std::string> expand_log_tag(const std::string& tag, const LogTagValues& values) {
  constexpr size_t kShortIdLength = 12;
  const std::string image_hex = values.image_id.substr(values.image_id.find(':') + 1);
  const std::vector<std::string>& words = values.command;
  std::string command;
  for (const std::string& word : words) command.append(command.empty() ? "" : " ").append(word);
  using Array = gotemplate::Value::Array;
  const auto data = gotemplate::Value::object(
      {{"ID", values.id.substr(0, kShortIdLength)},
       {"FullID", values.id},
       {"Name", values.name},
       {"ImageID", image_hex.substr(0, kShortIdLength)},
       {"ImageFullID", values.image_id},
       {"ImageName", values.image_name},
       {"DaemonName", "shoal"},
       {"Hostname", values.hostname},
       {"Command", command},
       {"Config", tag_map(values.options)},
       {"LogPath", ""},
       {"ExtraAttributes", tag_map(values.attributes)},
       {"ContainerID", values.id},
       {"ContainerName", "/" + values.name},
       {"ContainerEntrypoint", words.empty() ? "" : words.front()},
       {"ContainerArgs", Array(words.begin() + (words.empty() ? 0 : 1), words.end())},
       {"ContainerImageID", values.image_id},
       {"ContainerImageName", values.image_name},
       {"ContainerCreated", values.created},
       {"ContainerEnv", Array(values.env.begin(), values.env.end())},
       {"ContainerLabels", tag_map(values.labels)}});
  // The tag is expanded for every chunk of a log.
  gotemplate::Budget budget{.steps = 10'000, .bytes = size_t{64} << 10};
  const auto parsed = gotemplate::Template::parse(tag, gotemplate::Dialect::kLogTag);
  auto expanded = parsed ? parsed->execute(data, budget) : Result<std::string>(parsed.error());
  if (expanded) return expanded;
  return invalid_argument("invalid log tag: " + expanded.error().message);
}

Status check_log_tag(const std::string& tag) {
  constexpr size_t kMaxTagBytes = 1024;  // the tag is sent with every chunk of a log
  if (tag.size() > kMaxTagBytes) {
    return invalid_argument("log tag " + quote_input(tag) + " is too long: the limit is " +
                            std::to_string(kMaxTagBytes) + " bytes");
  }
  const std::string id(64, '0');
  // The container's lists are not known yet, so any usual index must be valid.
  const std::vector<std::string> list(64, "name=value");
  SHOAL_TRY(expand_log_tag(tag, {id, "name", "sha256:" + id, "image", "host", list, "", list}));
  return ok_status();
}

std::string format_log_details(const std::map<std::string, std::string>& attributes) {
  std::string out;
  const auto append_escaped = [&out](const std::string& text) {
    constexpr std::string_view kHexDigits = "0123456789ABCDEF";
    for (const char c : text) {
      const auto byte = static_cast<unsigned char>(c);
      if (std::isalnum(byte) != 0 || c == '-' || c == '_' || c == '.' || c == '~') {
        out += c;
      } else if (c == ' ') {
        out += '+';
      } else {
        out += {'%', kHexDigits[byte >> 4U], kHexDigits[byte & 15U]};
      }
    }
  };
  for (const auto& [key, value] : attributes) {
    if (!out.empty()) out += ',';
    append_escaped(key);
    out += '=';
    append_escaped(value);
  }
  return out;
}

}  // namespace shoal

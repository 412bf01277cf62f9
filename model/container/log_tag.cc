#include "model/container/log_tag.h"

#include "model/container/placeholders.h"
#include "model/quote.h"

namespace shoal {

Result<std::string> expand_log_tag(const std::string& tag, const LogTagValues& values) {
  constexpr size_t kShortIdLength = 12;
  const std::string image_hex = values.image_id.substr(values.image_id.find(':') + 1);
  auto expanded = fill_placeholders(tag, {{"ID", values.id.substr(0, kShortIdLength)},
                                          {"FullID", values.id},
                                          {"Name", values.name},
                                          {"ImageID", image_hex.substr(0, kShortIdLength)},
                                          {"ImageFullID", values.image_id},
                                          {"ImageName", values.image_name},
                                          {"DaemonName", "shoal"}});
  if (expanded) return expanded;
  return invalid_argument("invalid log tag " + quote_input(tag) +
                          ": valid fields are {{.ID}}, {{.FullID}}, {{.Name}}, {{.ImageID}}, "
                          "{{.ImageFullID}}, {{.ImageName}} and {{.DaemonName}}");
}

Status check_log_tag(const std::string& tag) {
  constexpr size_t kMaxTagBytes = 1024;  // the tag is sent with every chunk of a log
  if (tag.size() > kMaxTagBytes) {
    return invalid_argument("log tag " + quote_input(tag) + " is too long: the limit is " +
                            std::to_string(kMaxTagBytes) + " bytes");
  }
  SHOAL_TRY(expand_log_tag(tag, {}));
  return ok_status();
}

}  // namespace shoal

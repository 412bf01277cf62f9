#include "model/settings/file_uses.h"

#include <algorithm>
#include <charconv>

#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

constexpr uint32_t kMode = 0444;  // Docker's

Result<uint32_t> number(std::string_view key, const std::string& text, int base) {
  uint32_t out = 0;
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, out, base);
  if (!text.empty() && end == last && error == std::errc()) return out;
  return invalid_argument("invalid value \"" + text + "\" for " + std::string(key) +
                          (base == 8 ? ": expected an octal number such as 0440"
                                     : ": expected a numeric ID, not a name"));
}

Result<services::FileUse> use_of(const std::string& text, services::FileKind kind) {
  services::FileUse out;
  out.set_kind(kind);
  out.set_mode(kMode);
  if (text.find('=') == text.npos) {
    out.set_file_id(text);
    return out;
  }
  const auto take = [&](std::string_view key, const std::string& value) -> Result<bool> {
    if (key == "source" || key == "src") {
      out.set_file_id(value);
    } else if (key == "target") {
      out.set_target(value);
    } else if (key == "uid") {
      out.set_uid(SHOAL_TRY(number(key, value, 10)));
    } else if (key == "gid") {
      out.set_gid(SHOAL_TRY(number(key, value, 10)));
    } else if (key == "mode") {
      out.set_mode(SHOAL_TRY(number(key, value, 8)));
    } else {
      return false;
    }
    return true;
  };
  SHOAL_TRY(for_each_field(text, "expected source=NAME, target=PATH, uid=UID, gid=GID or mode=MODE",
                           take));
  if (out.file_id().empty()) return invalid_argument("\"" + text + "\": source=NAME is required");
  return out;
}

}  // namespace

Status change_files(const ListFlag& flag, services::FileKind kind, services::TaskSpec& task) {
  auto& files = *task.mutable_files();
  for (const std::string& name : flag.remove) {
    const auto kept = std::remove_if(files.begin(), files.end(), [&](const auto& use) {
      return use.kind() == kind && (use.name() == name || use.file_id() == name);
    });
    if (kept == files.end()) {
      return invalid_argument(
          "the service has no " + std::string(kind == services::CONFIG ? "config" : "secret") +
          " \"" + name + "\": list its secrets and configs with `shoal service inspect --pretty`");
    }
    files.erase(kept, files.end());
  }
  for (const std::string& text : flag.add) *files.Add() = SHOAL_TRY(use_of(text, kind));
  return ok_status();
}

}  // namespace shoal::cli

#include "model/settings/file_uses.h"

#include <algorithm>

#include "base/types/number.h"
#include "model/settings/option_values.h"
#include "model/settings/service_codecs.h"

namespace shoal::settings {
namespace {

constexpr uint32_t kMode = 0444;  // Docker's
constexpr std::string_view kSecretDirectory = "/run/secrets/";

Result<uint32_t> number(std::string_view key, const std::string& text, int base) {
  if (const auto out = parse_number<uint32_t>(text, base)) return *out;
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

template <services::FileKind Kind>
Status change_files(const ListFlag& flag, Message& message) {
  auto& files = *service_in(message).mutable_task()->mutable_files();
  for (const std::string& name : flag.remove) {
    const auto kept = std::remove_if(files.begin(), files.end(), [&](const auto& use) {
      return use.kind() == Kind && (use.name() == name || use.file_id() == name);
    });
    if (kept == files.end()) {
      return invalid_argument(
          "the service has no " + std::string(Kind == services::CONFIG ? "config" : "secret") +
          " \"" + name + "\": list its secrets and configs with `shoal service inspect --pretty`");
    }
    files.erase(kept, files.end());
  }
  for (const std::string& text : flag.add) *files.Add() = SHOAL_TRY(use_of(text, Kind));
  return ok_status();
}

uint32_t read_owner(const JsonInput& in) {
  const std::string text = in.string();
  const auto id = parse_number<uint32_t>(text);
  if (!text.empty() && !id) in.reject("expected a numeric ID");
  return id.value_or(0);
}

template <services::FileKind Kind>
Status read_file_uses(const Reading& reading) {
  const std::string noun = Kind == services::SECRET ? "Secret" : "Config";
  for (const JsonInput& item : reading.in.items()) {
    const JsonInput file = item["File"];
    if (!file.present()) {
      if (!item["Runtime"].present()) item.reject("the reference needs a File");
      warn_of_ignored(item, "a config with a Runtime target applies only to Windows",
                      reading.warnings);
      continue;
    }
    services::FileUse& use = *service_in(reading.message).mutable_task()->add_files();
    use.set_kind(Kind);
    use.set_file_id(item[noun + "ID"].string());
    use.set_name(item[noun + "Name"].string());
    if (use.file_id().empty()) use.set_file_id(use.name());
    if (use.file_id().empty()) item.reject("the reference needs an ID or a name");
    std::string target = file["Name"].string();
    if (target.empty()) target = use.name();
    const bool relative = !target.empty() && !target.starts_with('/');
    if (relative) target.insert(0, Kind == services::SECRET ? kSecretDirectory : "/");
    use.set_target(target);
    use.set_uid(read_owner(file["UID"]));
    use.set_gid(read_owner(file["GID"]));
    use.set_mode(file["Mode"].uint32());
  }
  return ok_status();
}

template <services::FileKind Kind>
Value write_file_uses(const Writing& writing) {
  const std::string noun = Kind == services::SECRET ? "Secret" : "Config";
  Value out = Value::array();
  for (const services::FileUse& use : service_in(writing.message).task().files()) {
    if (use.kind() != Kind) continue;
    const bool usual = Kind == services::SECRET && use.target().starts_with(kSecretDirectory);
    const Value file =
        Value::object({{"Name", use.target().substr(usual ? kSecretDirectory.size() : 0)},
                       {"UID", std::to_string(use.uid())},
                       {"GID", std::to_string(use.gid())},
                       {"Mode", use.mode()}});
    out.push(
        Value::object({{"File", file}, {noun + "ID", use.file_id()}, {noun + "Name", use.name()}}));
  }
  return out;
}

template <services::FileKind Kind>
constexpr Codec kFileUses{.read = read_file_uses<Kind>,
                          .write = write_file_uses<Kind>,
                          .flag_kind = FlagKind::kList,
                          .edit = change_files<Kind>};

}  // namespace

constexpr Codec kSecretUses = kFileUses<services::SECRET>;
constexpr Codec kConfigUses = kFileUses<services::CONFIG>;

}  // namespace shoal::settings

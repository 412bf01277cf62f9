#include "containers/plugins/volume_messages.h"

#include <boost/json/serialize.hpp>

#include "base/codec/text.h"
#include "containers/plugins/answer.h"

namespace shoal::worker::plugin {
namespace {

Result<VolumeInfo> volume_info_of(const boost::json::object& object) {
  VolumeInfo out;
  out.name = SHOAL_TRY(Answer::text_of(object, "Name"));
  out.mountpoint = SHOAL_TRY(Answer::text_of(object, "Mountpoint"));
  out.created_at = SHOAL_TRY(Answer::text_of(object, "CreatedAt"));
  const boost::json::value* const status = field(object, "Status");
  if (status == nullptr) return out;
  if (!status->is_object()) return wrong("Status is not an object");
  if (!status->get_object().empty()) out.status = boost::json::serialize(*status);
  return out;
}

}  // namespace

Call volume_call(const std::string& plugin, const std::string& method, const std::string& name,
                 const std::string& id) {
  boost::json::object body{{"Name", name}};
  if (!id.empty()) body["ID"] = id;
  return {plugin, "VolumeDriver." + method, boost::json::serialize(body)};
}

Call create_volume(const std::string& plugin, const std::string& name,
                   const std::map<std::string, std::string>& options) {
  boost::json::object pairs;
  for (const auto& [key, value] : options) pairs[key] = value;
  const boost::json::object body{{"Name", name}, {"Opts", std::move(pairs)}};
  return {plugin, "VolumeDriver.Create", boost::json::serialize(body)};
}

Call list_volumes(const std::string& plugin) {
  return {plugin, "VolumeDriver.List", "{}", kMaxVolumeList};
}

Call get_volume_capabilities(const std::string& plugin) {
  return {plugin, "VolumeDriver.Capabilities", "{}"};
}

Result<std::optional<VolumeInfo>> parse_volume(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const boost::json::object* const volume = SHOAL_TRY(answer.object("Volume"));
  if (volume == nullptr) return std::optional<VolumeInfo>();
  return std::optional(SHOAL_TRY(volume_info_of(*volume)));
}

Result<std::vector<VolumeInfo>> parse_volumes(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text, kMaxVolumeList));
  const boost::json::array* const list = SHOAL_TRY(answer.list("Volumes", kMaxListedVolumes));
  std::vector<VolumeInfo> out;
  if (list == nullptr) return out;
  for (const boost::json::value& item : *list) {
    if (!item.is_object()) return wrong("a volume is not an object");
    out.push_back(SHOAL_TRY(volume_info_of(item.get_object())));
  }
  return out;
}

Result<std::string> parse_mountpoint(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  std::string path = SHOAL_TRY(answer.text("Mountpoint"));
  if (path.starts_with('/') && path.find('\0') == path.npos) return path;
  return wrong("Mountpoint \"" + told(path) + "\" is not an absolute path");
}

Result<bool> parse_volumes_are_global(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const boost::json::object* const capabilities = SHOAL_TRY(answer.object("Capabilities"));
  if (capabilities == nullptr) return false;
  const std::string scope = SHOAL_TRY(Answer::text_of(*capabilities, "Scope"));
  return equal_ignoring_case(scope, "global");
}

}  // namespace shoal::worker::plugin

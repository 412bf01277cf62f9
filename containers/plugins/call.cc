#include "containers/plugins/call.h"

#include "containers/plugins/answer.h"

namespace shoal::worker::plugin {

Call activate(const std::string& plugin) { return {plugin, "Plugin.Activate", ""}; }

Result<Abilities> parse_activation(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const boost::json::array* const list = SHOAL_TRY(answer.list("Implements", 64));
  Abilities out;
  for (size_t i = 0; list != nullptr && i < list->size(); ++i) {
    out.networks = out.networks || (*list)[i] == "NetworkDriver";
    out.addresses = out.addresses || (*list)[i] == "IpamDriver";
    out.volumes = out.volumes || (*list)[i] == "VolumeDriver";
  }
  return out;
}

Status parse_done(std::string_view text) {
  const Result<Answer> answer = Answer::parse(text);
  return answer.ok() ? ok_status() : Status(answer.error());
}

}  // namespace shoal::worker::plugin

#include "cli/client/system/events_command.h"

#include <array>
#include <cstdio>
#include <ctime>

#include "api/view/event_view.h"
#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "base/runtime/until.h"
#include "cli/client/filters.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

// Returns RFC 3339 in the local time zone, with nine decimals.
std::string local_event_time(int64_t nanoseconds) {
  constexpr int64_t kSecond = 1'000'000'000;
  const time_t seconds = nanoseconds / kSecond;
  tm local{};
  localtime_r(&seconds, &local);
  std::array<char, 32> date{};
  std::array<char, 8> offset{};
  std::strftime(date.data(), date.size(), "%FT%T.", &local);
  std::strftime(offset.data(), offset.size(), "%z", &local);
  const std::string zone = local.tm_gmtoff == 0 ? "Z" : std::string(offset.data()).insert(3, ":");
  return date.data() + std::to_string(kSecond + nanoseconds % kSecond).substr(1) + zone;
}

Result<std::string> event_line(const events::Event& event, const std::string& format) {
  Value document = event_document(event);
  if (format.empty()) {
    std::string details;
    for (const auto& [key, value] : *document.find("Actor")->find("Attributes")->as_object()) {
      details.append(details.empty() ? " (" : ", ").append(key).append("=").append(value.text());
    }
    return escape_line(local_event_time(event.time()) + " " + event.type() + " " + event.action() +
                       " " + event.id() + details + (details.empty() ? "" : ")"));
  }
  if (format == "json") return escape_line(document.json());
  // Docker's templates name these fields differently than its JSON does.
  const bool prints_whole =
      format.find("json .}}") != format.npos || format.find("json . ") != format.npos;
  if (!prints_whole) {
    constexpr std::pair<const char*, const char*> kNames[] = {
        {"Status", "status"}, {"ID", "id"},     {"From", "from"},
        {"Scope", "scope"},   {"Time", "time"}, {"TimeNano", "timeNano"}};
    for (const auto& [in_template, in_json] : kNames) {
      const Value* const found = document.find(in_json);
      document.set(in_template, found != nullptr ? *found : Value(""));
    }
  }
  return render_template(format, document);
}

Result<int64_t> event_time_flag(const char* flag, const std::string& text) {
  const Result<WallTime> time = parse_until(text, wall_now());
  if (time) return time->nanoseconds;
  return invalid_argument("invalid value \"" + text + "\" for " + flag +
                          ": expected a duration such as 10m, an RFC 3339 time or a Unix time");
}

}  // namespace

Status execute_events_command(Client& client, const EventsCommand& command,
                              const std::string& format) {
  events::WatchRequest request;
  if (!command.since.empty())
    request.set_since(SHOAL_TRY(event_time_flag("--since", command.since)));
  if (!command.until.empty())
    request.set_until(SHOAL_TRY(event_time_flag("--until", command.until)));
  *request.mutable_filters() = SHOAL_TRY(parse_filters(command.filters));
  // A mistake in the template is reported now, and not when the first event arrives. An empty
  // event cannot tell whether an attribute exists.
  if (const auto tried = event_line({}, format);
      !tried && format.find("Attributes") == format.npos) {
    return tried.error();
  }
  Call call = SHOAL_TRY(client.open_stream(kWatchEvents, request));
  events::EventBatch batch;
  while (SHOAL_TRY(call.receive(batch))) {
    for (const events::Event& event : batch.events()) {
      const std::string line = SHOAL_TRY(event_line(event, format)) + "\n";
      std::fwrite(line.data(), 1, line.size(), stdout);
    }
    SHOAL_TRY(flush_standard_output());
  }
  return ok_status();
}

}  // namespace shoal::cli

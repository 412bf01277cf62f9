#include "cli/migrate/report.h"

#include <cstdio>

#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "cli/render/render.h"

namespace shoal::cli::migrate {

void say(const std::string& line) {
  std::puts(escape_line(line).c_str());
  (void)flush_standard_output();
}

void print_now(const std::string& text) {
  std::fputs(escape_text(text).c_str(), stdout);
  (void)flush_standard_output();
}

Status refuse(const std::string& heading, std::vector<std::string> refusals,
              const std::vector<std::string>& lacking_space) {
  const auto code = refusals.empty() ? ErrorClass::kResourceExhausted : ErrorClass::kInternal;
  append(refusals, lacking_space);
  if (refusals.empty()) return ok_status();
  print_now(section(heading, refusals));
  return refusal_error(heading, code);
}

Error refusal_error(const std::string& heading, ErrorClass code) {
  return {code, "these services were left as they are: see \"" + heading + "\" above"};
}

Value review_document(const Review& review) {
  Value::Array objects;
  for (const Verdict& each : review.objects) {
    objects.push_back(Value::object({{"Kind", each.kind},
                                     {"Name", each.name},
                                     {"Result", each.result},
                                     {"Differences", array_of(each.remarks.differences)},
                                     {"Refusals", array_of(each.remarks.refusals)}}));
  }
  return Value::object({{"Movable", !review.has_refusals()},
                        {"Objects", std::move(objects)},
                        {"Unencrypted", array_of(review.unencrypted)},
                        {"Unseen", array_of(review.unseen)}});
}

Result<std::string> review_text(const Review& review) {
  const std::vector<Column> columns = {
      {"KIND", "{{.Kind}}"}, {"NAME", "{{.Name}}"}, {"RESULT", "{{.Result}}"}};
  const Value document = review_document(review);
  const std::string table = SHOAL_TRY(render_table(columns, items_at(document, "Objects")));
  return table + "\n" + review_remarks(review);
}

std::string review_remarks(const Review& review) {
  std::vector<std::string> differences, refusals;
  for (const Verdict& each : review.objects) {
    const std::string object = each.kind + " " + each.name + ": ";
    for (const std::string& text : each.remarks.differences) differences.push_back(object + text);
    for (const std::string& text : each.remarks.refusals) refusals.push_back(object + text);
  }
  std::vector<std::string> commands;
  commands.reserve(review.unencrypted.size());
  for (const std::string& name : review.unencrypted) commands.push_back(encryption_command(name));
  return section("Differences", differences) +
         section("These networks stay unencrypted, as in Swarm. After the move, run", commands) +
         section("Not seen", review.unseen) + section("Cannot move", refusals);
}

std::string section(const std::string& heading, const std::vector<std::string>& lines) {
  if (lines.empty()) return "";
  std::string text = heading + ":\n";
  std::set<std::string> seen;
  for (const std::string& line : lines) {
    if (seen.insert(line).second) text += "  " + escape_line(line) + "\n";
  }
  return text + "\n";
}

}  // namespace shoal::cli::migrate

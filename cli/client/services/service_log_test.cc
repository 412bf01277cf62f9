#include "cli/client/services/service_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

using testing::IsEmpty;

std::string id(char c) { return std::string(25, c); }

control::ServiceLogsResponse tasks() {
  control::ServiceLogsResponse out;
  for (const uint32_t slot : {1, 10}) {
    control::ListedTask& task = *out.add_tasks();
    task.set_service("web");
    task.set_node("h" + std::to_string(slot));
    task.mutable_task()->set_id(id(slot == 1 ? 'a' : 'b'));
    task.mutable_task()->set_service_id(id('s'));
    task.mutable_task()->set_node_id(id('n'));
    task.mutable_task()->set_slot(slot);
  }
  return out;
}

control::ServiceLogsResponse lines() {
  control::ServiceLogsResponse out;
  for (const char c : {'b', 'a'}) out.mutable_piece()->add_tasks()->set_task_id(id(c));
  const auto add = [&](uint32_t task, bool from_stderr, const std::string& text) {
    auto& line = *out.mutable_piece()->add_lines();
    line.set_task(task);
    line.set_time(5);
    line.set_from_stderr(from_stderr);
    line.set_text(text);
  };
  add(1, false, "one\n");
  add(0, false, "two");
  add(1, true, "three\n");
  out.add_notices("node h3 does not answer");
  return out;
}

std::string printed(ServiceLog::Options options, bool errors) {
  ServiceLog log(options);
  EXPECT_THAT(log.render(tasks()), IsEmpty());
  std::string out;
  for (const ServiceLog::Text& text : log.render(lines())) {
    if (text.is_error == errors) out += text.text;
  }
  return out;
}

TEST(ServiceLogTest, LinesSayWhoWroteThem) {
  EXPECT_EQ(printed({}, false),
            "web.1.aaaaaaaaaaaa@h1     | one\n"
            "web.10.bbbbbbbbbbbb@h10    | two\n");
  EXPECT_EQ(printed({}, true),
            "web.1.aaaaaaaaaaaa@h1     | three\nshoal: node h3 does not answer\n");
}

TEST(ServiceLogTest, FlagsSayLessOrMore) {
  EXPECT_EQ(printed({.raw = true}, false), "one\ntwo");
  EXPECT_EQ(printed({.timestamps = true, .no_task_ids = true}, false),
            "1970-01-01T00:00:00.000000005Z web.1@h1     | one\n"
            "1970-01-01T00:00:00.000000005Z web.10@h10    | two\n");
  EXPECT_EQ(printed({.no_resolve = true, .full_ids = true}, false),
            id('s') + ".1." + id('a') + "@" + id('n') + "     | one\n" + id('s') + ".10." +
                id('b') + "@" + id('n') + "    | two\n");
}

}  // namespace
}  // namespace shoal::cli

#include "base/runtime/log_json.h"

#include <gtest/gtest.h>

#include "base/codec/json.h"

namespace shoal::log {
namespace {

// Returns the members after time, level and component.
template <typename... Args>
std::string members(std::string_view pattern, const Args&... arguments) {
  const std::string line =
      json_line("T", "info", "c", pattern, std::make_format_args(arguments...));
  EXPECT_TRUE(parse_json(line).ok()) << line;
  return line.substr(line.find("\"msg\""));
}

TEST(LogJson, MakesAMemberOfEachField) {
  EXPECT_EQ(members("attached name={} table=shoal version=\"{}\" mark={:#x}", "a b", "1, 2", 16),
            R"("msg":"attached","name":"a b","table":"shoal","version":"1, 2","mark":"0x10"})");
  EXPECT_EQ(members("{} {{x}} code={}", "a=b c=d", ""), R"("msg":"a=b c=d {x}","code":""})");
}

TEST(LogJson, TakesAListOfFieldsAfterAField) {
  EXPECT_EQ(members("started id={} {}", 7, "a=1ms b=2ms"),
            R"("msg":"started","id":"7","a":"1ms","b":"2ms"})");
}

TEST(LogJson, AValueCannotForgeAMember) {
  EXPECT_EQ(members("failed error={} level={}", "x level=debug\",\"y\":\"\n\xff", 3),
            R"("msg":"failed","error":"x level=debug\",\"y\":\"\n\ufffd","fields.level":"3"})");
}

}  // namespace
}  // namespace shoal::log

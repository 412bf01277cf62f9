// --format with Go templates: tables, terminals, and the formats of the first release.
#include <gtest/gtest.h>

#include "cli/render/render.h"

namespace shoal::cli {
namespace {

std::string formatted(std::string_view format) {
  const Value row = Value::object({{"ID", "abcdef"},
                                   {"Name", "a\tb\x1b[2J"},
                                   {"CreatedAt", "now"},
                                   {"Tags", Value::array({"x", "y"})},
                                   {"None", Value()},
                                   {"Labels", Value::object({{"my-key", "v"}, {"a b", 1.5}})}});
  const auto out = render_list(format, {{"NAME", "{{.Name}}"}}, {row});
  return out ? *out : "error: " + out.error().message;
}

TEST(Format, ReleasedFormatsKeepTheirOutput) {
  EXPECT_EQ(formatted("{{.Tags}} {{.None}} {{ .Labels }}"),
            "[\"x\",\"y\"] null {\"my-key\":\"v\",\"a b\":1.5}\n");
  EXPECT_EQ(formatted("{{.Labels.my-key}}\\t{{.Labels.a b}}\\n{{json .Labels.my-key}}"),
            "v\t1.5\n\"v\"\n");
  EXPECT_EQ(formatted("table {{.ID}}:{{.CreatedAt}}\\t{{json .Tags}}"),
            "ID:CREATED AT   JSON TAGS\nabcdef:now      [\"x\",\"y\"]\n");
}

TEST(Format, TablesTakeAnyTemplate) {
  EXPECT_EQ(formatted(R"(table {{truncate .ID 3 | upper}}\t{{range .Tags}}{{.}};{{end}})"),
            "ID    TAGS\nABC   x;y;\n");
}

TEST(Format, ControlCharactersAreEscapedInTablesAndOnTerminals) {
  EXPECT_EQ(formatted(""), "NAME\na\\tb\\x1b[2J\n");
  EXPECT_EQ(formatted("table {{.Name}}"), "NAME\na\\tb\\x1b[2J\n");
  EXPECT_EQ(formatted("table {{.ID}}\\n"), "ID\n\nabcdef\n\n");
  EXPECT_EQ(formatted("{{.Name}}"), "a\tb\x1b[2J\n");
  set_stdout_is_terminal(true);
  EXPECT_EQ(formatted("\x1b[1m{{.Name}}\\t"), "\x1b[1ma\\tb\\x1b[2J\t\n");
  set_stdout_is_terminal(false);
}

}  // namespace
}  // namespace shoal::cli

#include "base/template/template.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/template/characters.h"

namespace shoal::gotemplate {
namespace {

using testing::HasSubstr;
using Cases = std::vector<std::pair<std::string, std::string>>;

Value sample() {
  return Value::object(
      {{"Name", "web"},
       {"Count", 3},
       {"Real", 0.25},
       {"Yes", true},
       {"None", Value()},
       {"Empty", Value::array()},
       {"List", Value::array({"a", "b", "c"})},
       {"Labels", Value::object({{"z", "1"}, {"com.x", "y"}})},
       {"Inner", Value::object({{"Key", "v"}})},
       {"Items", Value::array({Value::object({{"N", 1}}), Value::object({{"N", 2}})})}});
}

std::string expand(const std::string& source, Dialect dialect = Dialect::kTask,
                   const Value& data = sample(), Controls controls = Controls::kKeep) {
  const auto parsed = Template::parse(source, dialect);
  if (!parsed) return "error: " + parsed.error().message;
  Budget budget;
  const auto out = parsed->execute(data, budget, controls);
  return out ? *out : "error: " + out.error().message;
}

std::string repeated(const std::string& text, size_t count) {
  std::string out;
  for (size_t i = 0; i < count; ++i) out += text;
  return out;
}

// The expected values of the next two tests are the output of Go 1.26's text/template.
TEST(Template, ActionsMatchGo) {
  const Cases cases = {
      {"a {{.Name}} b {{ .Count }} {{.Yes}} {{.Inner.Key}}", "a web b 3 true v"},
      {"{{.List}} {{.Labels}} {{.Items}} {{.Empty}} {{.None}}",
       "[a b c] map[com.x:y z:1] [map[N:1] map[N:2]] [] <no value>"},
      {"{{print .List .Labels .None}}", "[a b c] map[com.x:y z:1] <nil>"},
      {R"({{"{{"}}.Name}} {{`a\n}}`}} {{"\u00e4\x41\101\""}} {{'a'}} {{'ä'}})",
       "{{.Name}} a\\n}} äAA\" 97 228"},
      {"{{0x1F}} {{017}} {{0b11}} {{-3}} {{+3}} {{1_000}} {{0}} {{true}}",
       "31 15 3 -3 3 1000 0 true"},
      {"{{1.5}} {{1e6}} {{100000.0}} {{1234567.0}} {{0.00001}} {{.5}} {{.Real}}",
       "1.5 1e+06 100000 1.234567e+06 1e-05 0.5 0.25"},
      {"a  {{- .Count -}}  b {{-3}} {{- /* c */ -}} d{{/* }} */}}", "a3b -3d"},
      {"{{if .Yes}}a{{end}}{{if .Empty}}b{{else}}c{{end}}", "ac"},
      {R"({{if .None}}a{{else if 0}}b{{else if ""}}c{{else if .List}}d{{else}}e{{end}})", "d"},
      {"{{with .Inner}}{{.Key}}{{$.Name}}{{end}}{{with .None}}a{{else}}{{.Name}}{{end}}",
       "vwebweb"},
      {"{{with .None}}a{{else with .Name}}{{.}}{{end}}{{with $x := .Count}}{{$x}}{{end}}", "web3"},
      {"{{range .List}}<{{.}}>{{end}}{{range .Empty}}a{{else}}none{{end}}", "<a><b><c>none"},
      {"{{range $i, $v := .List}}{{if $i}},{{end}}{{$i}}={{$v}}{{end}}", "0=a,1=b,2=c"},
      {"{{range $k, $v := .Labels}}{{$k}}={{$v}};{{end}}{{range .Labels}}{{.}}{{end}}",
       "com.x=y;z=1;y1"},
      {"{{range $v := .Items}}{{$v.N}}{{range $.List}}{{.}}{{end}}{{end}}", "1abc2abc"},
      {"{{range 5}}{{if eq . 1}}{{continue}}{{end}}{{if gt . 3}}{{break}}{{end}}{{.}}{{end}}",
       "023"},
      {"{{range .None}}a{{else}}b{{end}}", "b"},
      {"{{$x := 1}}{{if true}}{{$x := 2}}{{$x}}{{end}}{{$x}}{{if true}}{{$x = 3}}{{end}}{{$x}}",
       "213"},
      {R"({{$x := ""}}{{range .List}}{{$x = print . $x}}{{end}}{{$x}})", "cba"},
  };
  for (const auto& [source, expected] : cases) EXPECT_EQ(expand(source), expected) << source;
}

TEST(Template, FunctionsMatchGo) {
  const Cases cases = {
      {R"({{index .List 1}} {{index .Labels "com.x"}} [{{index .Labels "no"}}] {{index . "no"}})",
       "b y [] <no value>"},
      {R"({{(index .Items 1).N}} {{index .Items 0 "N"}} {{"z" | index .Labels}})", "2 1 1"},
      {R"({{and 1 0 2}} {{and 1 2}} {{or 0 "" "x"}} {{or 0 ""}}. {{not 0}} {{0 | or ""}})",
       "0 2 x . true 0"},
      {"{{or .Yes (index .List 9)}} {{and .None (index .List 9) | not}}", "true true"},
      {R"({{eq .Name "a" "web"}} {{ne .Count 3}} {{eq .Yes true}} {{eq .None "a"}})",
       "true false true false"},
      {"{{eq .None nil}}", "true"},
      {R"({{lt 1 2}} {{le 2 2}} {{gt 1 2}} {{ge 1 2}} {{lt "a" "b"}} {{gt 2.5 .Real}} {{ge 3 2}})",
       "true true false false true true true"},
      {R"({{len .List}} {{len .Labels}} {{len "ä"}} {{.Name | len}})", "3 2 2 3"},
      {"{{slice .Name 1}} {{slice .Name 0 2}} {{slice .List 1 2}} {{slice .List}}",
       "eb we [b] [a b c]"},
      {R"({{print 1 2 "a" "b" 3 true}}|{{println 1 "a" "b"}}{{println}})", "1 2ab3 true|1 a b\n\n"},
      {R"({{printf "%5s|%-5s|%.2s|%05d|%+d|%x|%X|%#x" "ä" "b" "abc" -42 1 255 "hi" 255}})",
       "    ä|b    |ab|-0042|+1|ff|6869|0xff"},
      {R"({{printf "%o|%b|%c|%q|%q|%t|%%|%.3d|% d" 8 5 228 "a\"\n\x1b" 97 true 7 7}})",
       "10|101|ä|\"a\\\"\\n\\x1b\"|'a'|true|%|007| 7"},
      {R"({{printf "%f|%.2f|%8.1f|%e|%g|%.3g|%v" 1.5 2.125 -3.0 1234.5 1e-7 1234.5 2.0}})",
       "1.500000|2.12|    -3.0|1.234500e+03|1e-07|1.23e+03|2"},
      {R"({{printf "%s|%q|%3v|%v" .List .List .Labels .None}})",
       "[a b c]|[\"a\" \"b\" \"c\"]|map[com.x:  y   z:  1]|<nil>"},
      {R"({{printf "%d|%s|%s|%s" "a" 1 nil}} {{printf "a" 1 "b"}})",
       "%!d(string=a)|%!s(int=1)|%!s(<nil>)|%!s(MISSING) a%!(EXTRA int=1, string=b)"},
      {R"({{.Name | printf "%s-%s" "x" | upper | lower | title}} {{title "a b-c d_e 1f"}})",
       "X-Web A B-C D_e 1f"},
      {"{{json .Inner}} {{json .Name}} {{.List | json}} {{json .None}} {{json 1.5}}",
       "{\"Key\":\"v\"} \"web\" [\"a\",\"b\",\"c\"] null 1.5"},
      {R"({{join .List ", "}} {{split "a,b," ","}} {{split "äb" ""}} {{len (split "" ",")}})",
       "a, b, c [a b ] [ä b] 1"},
      {R"([{{pad .Name 1 2}}] [{{pad "" 1 2}}] {{truncate .Name 2}} {{truncate .Name 9}})",
       "[ web  ] [] we web"},
  };
  for (const auto& [source, expected] : cases) EXPECT_EQ(expand(source), expected) << source;
}

TEST(Template, AnErrorQuotesTheActionAndGivesTheCause) {
  const Cases cases = {
      {"a {{.Nmae}}", R"("{{.Nmae}}": field "Nmae" is not known; the fields are: Name, Count)"},
      {"{{.Name.X}}", "in a value of type string"},
      {"{{.Name", "closing }} is missing"},
      {"{{}}", "a value is missing"},
      {"{{.Name | }}", "a value is missing"},
      {"{{.Name | nope}}", R"(function "nope" is not defined)"},
      {R"({{define "a"}}{{end}})", R"("define" is not supported)"},
      {"{{.Name | urlquery}}", R"("urlquery" is not supported)"},
      {"{{.Name .Count}}", "only a function can take arguments"},
      {"{{if .Yes}}", R"("{{if .Yes}}": its {{end}} is missing)"},
      {"{{if 1}}{{else}}{{else}}{{end}}", "more than one {{else}}"},
      {"{{end}}", "no open if"},
      {"{{break}}", "no open range"},
      {"{{if 0}}{{$x := 1}}{{end}}{{$x}}", R"(variable "$x" is not defined)"},
      {"{{(1}}", "closing parenthesis"},
      {R"({{"a}})", "no closing quote"},
      {R"({{"\z"}})", "invalid escape"},
      {"{{/* a}}", "no closing */"},
      {"{{99999999999999999999}}", "not a valid number"},
      {"{{len}}", "wrong number of arguments for len"},
      {"{{print len}}", "wrong number of arguments for len"},
      {"{{upper 1}}", "upper: argument 1 has type int, expected string"},
      {R"({{eq 1 "1"}})", "cannot compare int with string"},
      {"{{index .List 3}}", "out of range"},
      {"{{slice .Name 2 1}}", "2:1 is invalid"},
      {"{{truncate .Name -1}}", "must not be negative"},
      {"{{range .Name}}{{end}}", "cannot iterate"},
      {R"({{printf "%p" 1}})", R"("%p" is not supported)"},
      {"{{\x1b}}", "\\x1b"}};
  for (const auto& [source, words] : cases) EXPECT_THAT(expand(source), HasSubstr(words)) << source;
}

TEST(Template, SizeDepthWorkAndOutputAreBounded) {
  const Cases cases = {
      {"{{" + repeated("(", 50'000) + "}}", "levels deep"},
      {repeated("{{if 1}}", 10'000), "levels deep"},
      {"{{if 0}}" + repeated("{{else if 0}}", 9'000) + "{{end}}", "levels deep"},
      {repeated("{{$x := 1}}", 1000), "variables"},
      {repeated("a", kMaxSourceBytes + 1), "is longer than"},
      {"{{range 9999}}{{range 9999}}{{range 9999}}{{end}}{{end}}{{end}}", "too many steps"},
      {R"({{$x := "a"}}{{range 99}}{{$x = print $x $x}}{{end}})", "too much text"},
      {"{{range 99999}}" + repeated("a", 10'000) + "{{end}}", "too much text"},
      {"{{pad .Name 999999999999 0}}", "too much text"},
      {R"({{printf "%999999999d" 1}})", "width or precision"}};
  for (const auto& [source, words] : cases) {
    EXPECT_THAT(expand(source).substr(0, 200), HasSubstr(words)) << excerpt(source);
  }
}

TEST(Template, FormatsFollowDockersCommandLine) {
  const Value row = Value::object({{"Id", "abc"},
                                   {"Labels", "a=1,bb=2"},
                                   {"Cmd", Value::array({"x", "y"})},
                                   {"State", Value::object({{"Running", true}})}});
  const Cases cases = {
      {R"({{.ID}}\t{{printf "%s\n" .Id}}{{`\t`}})", "abc\tabc\n\\t"},
      {R"({{.Label "bb"}}[{{.Label "b"}}])", "2[]"},
      {"{{.Cmd}} {{print .Cmd}} {{with .Cmd}}{{.}}{{end}}", R"(["x","y"] [x y] [x y])"},
      {"{{if .State.Health}}{{.State.Health.Status}}{{else}}none{{end}}", "none"}};
  for (const auto& [source, expected] : cases) {
    EXPECT_EQ(expand(source, Dialect::kFormat, row), expected) << source;
  }
  EXPECT_THAT(expand("{{if .State.Runing}}{{end}}", Dialect::kFormat, row), HasSubstr("not known"));
  EXPECT_THAT(expand(R"({{join .Id ","}})", Dialect::kFormat, row), HasSubstr("expected list"));
  EXPECT_EQ(expand(R"(a\tb)", Dialect::kTask), R"(a\tb)");
}

TEST(Template, OnlyTheControlCharactersOfTheDataAreEscaped) {
  const Value data = Value::object({{"A", "x\n\x1b\u009b\xff"},
                                    {"M", Value::object({{"\a", "\r"}})},
                                    {"L", Value::array({"\t", "ä"})}});
  const std::string a = R"(x\n\x1b\u009b\xff)";
  const Cases cases = {
      {"\x1b{{.A}}\n", "\x1b" + a + "\n"},
      {R"({{printf "%s\t" .A}}{{println .A}}{{"\n"}})", a + "\t" + a + "\n\n"},
      {R"({{join .L "\n"}})", "\\t\nä"},
      {"{{range $k, $v := .M}}{{$k}}{{$v}}{{end}} {{.M}}", R"(\a\r map[\a:\r])"},
      {R"({{len .A}} {{index (split .A "\n") 0}} {{eq (index .L 0) "\t"}})", "6 x true"},
      {"{{json .A}}", R"("x\n\u001b\u009b\ufffd")"}};
  for (const auto& [source, expected] : cases) {
    EXPECT_EQ(expand(source, Dialect::kTask, data, Controls::kEscape), expected) << source;
  }
}

}  // namespace
}  // namespace shoal::gotemplate

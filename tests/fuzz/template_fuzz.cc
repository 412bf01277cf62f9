// Any bytes as a Go template, in both dialects.
#include "base/template/characters.h"
#include "base/template/template.h"
#include "base/types/check.h"

namespace shoal::gotemplate {
namespace {

// Only the data contains U+009B, unless the template spells it out.
constexpr char kHostile[] = "a\u009bb";

Value sample_data() {
  return Value::object({{"Name", kHostile},
                        {"Count", 3},
                        {"Big", ~uint64_t{0}},
                        {"Real", 2.5},
                        {"Yes", true},
                        {"None", Value()},
                        {"List", Value::array({"x", kHostile, Value::array({1, 2})})},
                        {"Labels", Value::object({{kHostile, "1"}, {"a.b-c", kHostile}})}});
}

void check_error(const Error& error) {
  SHOAL_CHECK(error.code == ErrorClass::kInvalidArgument, "a bad template is the user's error");
  SHOAL_CHECK(escape_controls(error.message) == error.message, "an error is safe to print");
}

void run_template(std::string_view source, Dialect dialect) {
  static const Value kData = sample_data();
  const auto parsed = Template::parse(source, dialect);
  if (!parsed) return check_error(parsed.error());
  (void)parsed->outline();
  const bool plain_source =
      escape_controls(source) == source && source.find_first_of("\\%") == std::string_view::npos;
  for (const Controls controls : {Controls::kKeep, Controls::kEscape}) {
    constexpr Budget kBudget{.steps = 2000, .bytes = 100'000};
    Budget budget = kBudget;
    const auto out = parsed->execute(kData, budget, controls);
    if (!out) {
      check_error(out.error());
      continue;
    }
    SHOAL_CHECK(out->size() <= kBudget.bytes - budget.bytes, "all output is paid for");
    if (controls == Controls::kEscape && plain_source) {
      SHOAL_CHECK(out->find("\u009b") == std::string::npos, "the data's controls are escaped");
    }
    if (dialect == Dialect::kTask && source.find("{{") == std::string_view::npos) {
      SHOAL_CHECK(*out == source, "text without an action stays as it is");
    }
  }
}

}  // namespace
}  // namespace shoal::gotemplate

extern "C" int template_fuzz(const uint8_t* data, size_t size) {
  using shoal::gotemplate::Dialect;
  const std::string_view source(reinterpret_cast<const char*>(data), size);
  shoal::gotemplate::run_template(source, Dialect::kFormat);
  shoal::gotemplate::run_template(source, Dialect::kTask);
  return 0;
}

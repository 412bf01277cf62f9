// A client sends any Dockerfile and any ignore file.
#include "base/codec/bytes.h"
#include "base/types/check.h"
#include "containers/builds/build_plan.h"

extern "C" int build_plan_fuzz(const uint8_t* data, size_t size) {
  const std::string_view text = shoal::as_text({data, size});
  shoal::worker::BuildInputs inputs;
  inputs.generation = [](const std::string&) { return std::string(); };
  inputs.context_digest = inputs.generation;
  inputs.replace_sources = [](const std::vector<std::string>& sources) { return sources; };
  const auto plan = plan_build(text, inputs);
  SHOAL_CHECK(plan || plan.error().code == shoal::ErrorClass::kInvalidArgument, "a clear refusal");
  SHOAL_CHECK(shoal::worker::normalize_ignore_file(text).size() <= size + 1, "it does not grow");
  return 0;
}

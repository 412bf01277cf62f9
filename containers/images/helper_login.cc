#include "containers/images/helper_login.h"

#include <boost/json/object.hpp>

#include "base/codec/json.h"
#include "base/runtime/program.h"
#include "containers/images/registry_rules.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

containers::RegistryAuth login_in_helper_answer(const std::string& text) {
  containers::RegistryAuth auth;
  const Result<boost::json::value> answer = parse_json(text);
  if (!answer || !answer->is_object()) return auth;
  const auto field = [&](std::string_view name) {
    const boost::json::value* const value = find_json(answer->get_object(), name);
    return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
  };
  if (field("Username") == "<token>") {
    auth.set_identity_token(field("Secret"));
  } else {
    auth.set_username(field("Username"));
    auth.set_password(field("Secret"));
  }
  return auth;
}

}  // namespace

Result<containers::RegistryAuth> helper_login(const ImageReference& image, Duration time,
                                              const std::stop_token& stop) {
  for (const std::string& name : host_credential_helpers(image.repository)) {
    ProgramOptions options;
    const std::string input = options.add_input(image.registry);
    const Result<std::string> answer = run_program(
        {"sh", "-c", R"(exec "docker-credential-$0" get <"$1")", name, input}, time, stop, options);
    // A helper that has no login fails, and so does one that is not installed.
    if (!answer && answer.error().code == ErrorClass::kInternal) continue;
    if (!answer) return unavailable("credential helper " + quote_input(name) + " did not answer");
    containers::RegistryAuth auth = login_in_helper_answer(*answer);
    if (has_credentials(auth)) return auth;
  }
  return containers::RegistryAuth();
}

}  // namespace shoal::worker

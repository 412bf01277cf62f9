#include "cli/client/filters.h"

#include <iostream>

#include "base/runtime/until.h"

namespace shoal::cli {

Result<Filters> parse_filters(const std::vector<std::string>& texts) {
  Filters out;
  for (const std::string& text : texts) {
    const size_t equals = text.find('=');
    if (equals == std::string::npos) {
      return invalid_argument("invalid filter \"" + text + "\": expected KEY=VALUE");
    }
    resources::Filter& filter = *out.Add();
    filter.set_key(text.substr(0, equals));
    filter.set_value(text.substr(equals + 1));
    if (filter.key() != "until") continue;
    // A date without a zone is in the user's time zone, which the daemon does not know.
    filter.set_value(to_rfc3339(SHOAL_TRY(parse_until(filter.value(), wall_now()))));
  }
  return out;
}

bool confirmed(const char* warning) {
  std::cerr << "WARNING! " << warning << "\nAre you sure you want to continue? [y/N] "
            << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "y" || answer == "Y" || answer == "yes";
}

Status prune(Client& client, const Method<resources::PruneRequest, resources::Pruned>& method,
             const std::vector<std::string>& filters, const char* heading, std::string& out) {
  resources::PruneRequest request;
  *request.mutable_filters() = SHOAL_TRY(parse_filters(filters));
  std::string names;
  Status status = client.each_step(
      method, request, [&](const resources::Pruned& each) { names += each.name() + "\n"; });
  if (!names.empty()) out += heading + names;
  return status;
}

}  // namespace shoal::cli

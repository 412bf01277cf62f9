#include "cli/client/filters.h"

#include <algorithm>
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

Result<std::vector<containers::Image>> find_images(Client& client,
                                                   const std::vector<std::string>& filters) {
  // Two keys select single names. The others select whole images, which takes a second call.
  std::vector<std::string> of_names;
  std::vector<std::string> of_images;
  for (const std::string& text : filters) {
    const bool of_name = text.starts_with("dangling=") || text.starts_with("reference=");
    (of_name ? of_names : of_images).push_back(text);
  }
  const auto listed = SHOAL_TRY(list_filtered(client, kListImages, kFindImages, {}, of_names));
  std::vector<containers::Image> found(listed.images().begin(), listed.images().end());
  if (of_images.empty()) return found;
  images::ListImageSummariesRequest request;
  *request.mutable_filters() = SHOAL_TRY(parse_filters(of_images));
  const auto matching = SHOAL_TRY(client.call(kListImageSummaries, request));
  std::erase_if(found, [&matching](const containers::Image& image) {
    return std::ranges::count(matching.images(), image.id(), &images::ImageSummary::id) == 0;
  });
  return found;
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

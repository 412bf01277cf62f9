// Turns Swarm's objects into the requests that create their copies in Shoal. Most members stay as
// they are. Those that Shoal would accept with another meaning are rewritten.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/plan/situation.h"

namespace shoal::cli::migrate {

// Sentences about one object.
struct Remarks {
  std::vector<std::string> differences;
  std::vector<std::string> refusals;
};

// Secrets and configs get their IDs in Shoal if they exist there already.
Value translate_service(const Service& service, const Situation& situation, Remarks& remarks);
// Returns a spec that is valid whenever `spec` is, but runs no task.
Value parked_spec(Value spec);

Value translate_network(const Value& network, const Situation& situation, Remarks& remarks);
// The result for a secret lacks its data.
Value translate_file(const Value& file);
// Returns whether a network of Shoal stands for the one of the same name in Swarm. A stack that was
// removed and deployed again has new networks.
bool is_copy_of(const std::string& id, const Value& labels, const Value& own_labels);
// Returns the spec for the Shoal node on the same host.
Value translate_node(const Value& node, const Value& own, const Situation& situation,
                     Remarks& remarks);

// The name for the image of a service whose registry no longer serves its digest. No registry has
// that tag, so the service cannot get another image by it.
struct UnpinnedImage {
  std::string name;
  std::string tagged;  // the name with the tag that the service was deployed with, if any
};
bool is_pinned(const std::string& image);
UnpinnedImage unpinned_image(const std::string& image);

}  // namespace shoal::cli::migrate

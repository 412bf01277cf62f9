// Builds the project with which Compose runs a one-off container beside a deployment. Pure.
//
// The project has a single service, so Compose starts no dependency and creates none of their
// volumes. The stack's networks and volumes are external.
#pragma once

#include "cli/compose/deployment.h"

namespace shoal::cli::compose {

// Has the hostnames of the nodes with a volume's or a path's data. "" stands for this node.
using Locations = std::map<std::string, Names>;

// Returns where the deployment's tasks last had their volumes and writable binds.
Locations locations_of_tasks(const Deployment& deployment);

// Returns the local volumes and the paths that `compose run` would mount.
Names storage_of_run(const deploy::Project& project, const Arguments& run);

// Returns the pinned image of the deployed service, or of a deployed server whose image has the
// same name in the files. It returns "" if there is none.
std::string live_image(const Deployment& deployment, const std::string& key);

// Like live_image(), without the managers. `tasks` lists this node's containers of the stack, each
// with its FinishedAt. Returns kConflict if they do not show the image of a deployed service.
Result<std::string> live_image_of_tasks(const deploy::Project& project, const Value::Array& tasks,
                                        const std::string& key);

// Refuses a run whose data is elsewhere. `networks` has the names of those that exist.
Result<Value> one_off_model(const Deployment& deployment, const Arguments& run,
                            const Locations& locations, const Names& networks);

}  // namespace shoal::cli::compose

// The routes that build and commit images, and that prune the build cache.
#pragma once

#include <memory>

#include "api/backend/routes.h"
#include "containers/builds/buildah.h"
#include "containers/builds/deploy_builds.h"

namespace shoal::api {

// The state of this host's builds. Its methods block, and only log their failures.
struct HostBuilds {
  using RemoveImages = decltype(worker::DeployBuilds::Removers::images);

  HostBuilds(worker::Containers& runtime, RemoveImages remove);
  void record(const std::string& series, const std::string& image, const worker::BuildSteps& steps);
  void remove_old();

  worker::Buildah buildah;
  worker::DeployBuilds deployed;
  const RemoveImages remove_images;
};

void add_build_routes(Routes& routes, worker::Containers& runtime,
                      const std::shared_ptr<HostBuilds>& builds);

}  // namespace shoal::api

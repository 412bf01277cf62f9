// Defines what counts as the data of a Compose project, for `shoal deploy` and for the managers.
//
// Other services may bind shared storage, and move freely. A project was written for one host, so
// its binds are local data, as its volumes are.
#pragma once

#include <string>

#include "model/container_summary.h"

namespace shoal::manager {

// The image's name in the project's file. The spec has the pinned image.
inline constexpr char kImageLabel[] = "com.docker.stack.image";

bool is_below(const std::string& path, const std::string& directory);
// Returns whether every node has a file of its own at `path`, such as /etc/localtime.
bool is_on_every_host(const std::string& path);
// Returns false for sockets, for the system's own files, and for the name of a volume.
bool is_data_path(const std::string& path);
// Returns true for /tmp/NAME, which a service expects to be created again after a reboot.
bool is_scratch_path(const std::string& path);

// Returns true for a replicated service of `shoal deploy`.
bool is_project_server(const ServiceSpec& spec);
// Returns true if the slots of such a service wait for the nodes with their data.
bool stays_with_data(const ServiceSpec& spec, const ContainerSummary& container);
// Returns true if the slots of such a service keep their hostnames.
bool keeps_identity(const ServiceSpec& spec, const ContainerSummary& container);

// Returns true if a task of the service is not stopped for failing its health check before it has
// been healthy once. Stopping a database in its recovery only makes it begin again.
bool may_recover(const Service& service, const SummarizeContainer& summarize);

}  // namespace shoal::manager

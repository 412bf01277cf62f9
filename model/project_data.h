// Defines what counts as the data of a service, and which services stay with their data. The rules
// hold however a service was created. The label shoal.stable=false opts out of all of them.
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
// As is_data_path(), but also false for /var/log. A service neither waits for logs nor moves them.
bool is_service_data(const std::string& path);
// Returns true for /tmp/NAME, which a service expects to be created again after a reboot.
bool is_scratch_path(const std::string& path);

// Returns true for a replicated service of `shoal deploy`.
bool is_project_server(const ServiceSpec& spec);
// Returns true if the service has the label shoal.stable=false.
bool opts_out_of_data_rules(const ServiceSpec& spec);
// Returns true for a replicated service with one replica that has not opted out. A service that is
// scaled to 0 counts, because its replica may return.
bool is_guarded_sole_replica(const ServiceSpec& spec);
// Returns true if the writable binds of the service tie its slots to their nodes. Several replicas
// share such paths, except in a Compose project, which was written for one host.
bool stays_with_binds(const ServiceSpec& spec);
// Returns true if the spec alone shows that the service's slots wait for the nodes with their data.
// Only the nodes know an image's volumes and a bind's file system, which SlotHomes adds.
bool stays_with_data(const ServiceSpec& spec, const ContainerSummary& container);
// Returns true if the slots of a project's service keep their hostnames.
bool keeps_identity(const ServiceSpec& spec, const ContainerSummary& container);

// Returns true if a task of the service is not stopped for failing its health check before it has
// been healthy once. Stopping a database in its recovery only makes it begin again.
bool may_recover(const Service& service, const SummarizeContainer& summarize);

}  // namespace shoal::manager

// Derives from a container's record where its log is, and what shoal-log must do with it.
#pragma once

#include <string>

#include "containers/logs/log_files.h"
#include "containers/spec/places.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Adds the daemon's log driver and options to a new container by Docker's rules, and checks the
// result. Returns kInvalidArgument.
Status complete_log_settings(const ContainerDefaults& defaults, containers::ContainerSpec& spec);

// `root` is RuntimePlaces::directory. The first function returns an empty string unless the
// container has a log in Docker's format.
std::string json_log_path_of(const std::string& root, const containers::Container& record);
std::string log_path_of(const std::string& root, const containers::Container& record);
// A container that keeps no log has 0 files.
LogBounds log_bounds_of(const containers::Container& record);
// Returns the labels and variables that the log options select, and the tag if one was set.
LogAttributes log_attributes_of(const containers::Container& record);

// Writes the file of logger_config.h.
Status write_logger_config(const RuntimePlaces& places, const containers::Container& record);

}  // namespace shoal::worker

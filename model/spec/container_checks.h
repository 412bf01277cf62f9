// The checks that the rows of model/settings/container_table.cc name. Each returns
// kInvalidArgument.
#pragma once

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

// container_rules.cc
Status check_container_name(const containers::ContainerSpec& spec);
Status check_image_reference(const containers::ContainerSpec& spec);
Status check_command(const containers::ContainerSpec& spec);
Status check_variables(const containers::ContainerSpec& spec);
Status check_working_dir(const containers::ContainerSpec& spec);
Status check_stop_signal(const containers::ContainerSpec& spec);
Status check_auto_remove(const containers::ContainerSpec& spec);
Status check_log_options(const containers::ContainerSpec& spec);
Status check_network(const containers::ContainerSpec& spec);
Status check_attachments(const containers::ContainerSpec& spec);
Status check_memory_and_cpus(const containers::ContainerSpec& spec);
Status check_shm_size(const containers::ContainerSpec& spec);
Status check_oom_score(const containers::ContainerSpec& spec);
Status check_ulimits(const containers::ContainerSpec& spec);
Status check_sysctls(const containers::ContainerSpec& spec);
Status check_capabilities(const containers::ContainerSpec& spec);
Status check_annotations(const containers::ContainerSpec& spec);

// security_options.cc
Status check_security_options(const containers::ContainerSpec& spec);
Status check_ipc_mode(const containers::ContainerSpec& spec);
Status check_uts_mode(const containers::ContainerSpec& spec);
Status check_cgroupns_mode(const containers::ContainerSpec& spec);
Status check_pid_mode(const containers::ContainerSpec& spec);
Status check_masked_paths(const containers::ContainerSpec& spec);
Status check_readonly_paths(const containers::ContainerSpec& spec);
Status check_device_rules(const containers::ContainerSpec& spec);
Status check_devices(const containers::ContainerSpec& spec);
Status check_groups(const containers::ContainerSpec& spec);

}  // namespace shoal

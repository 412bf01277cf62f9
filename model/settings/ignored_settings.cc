#include "model/settings/ignored_settings.h"

#include "model/spec/log_config.h"

namespace shoal::settings {
namespace {

struct UnappliedField {
  const char* path;  // a key of ContainerSpec.sent_json
  bool needs_cgroup_v1 = false;
};

constexpr UnappliedField kUnappliedFields[] = {
    {"HostConfig.BlkioWeight"},
    {"HostConfig.BlkioWeightDevice"},
    {"HostConfig.BlkioDeviceReadBps"},
    {"HostConfig.BlkioDeviceWriteBps"},
    {"HostConfig.BlkioDeviceReadIOps"},
    {"HostConfig.BlkioDeviceWriteIOps"},
    {"HostConfig.CpuRealtimePeriod", true},
    {"HostConfig.CpuRealtimeRuntime", true},
    {"HostConfig.KernelMemoryTCP", true},
    {"HostConfig.MemorySwappiness", true},
    {"HostConfig.OomKillDisable", true},
};

}  // namespace

std::vector<std::string> ignored_settings(const containers::ContainerSpec& spec, bool cgroup_v2) {
  std::vector<std::string> out;
  for (const UnappliedField& field : kUnappliedFields) {
    if (field.needs_cgroup_v1 && cgroup_v2) continue;
    if (spec.sent_json().contains(field.path)) out.emplace_back(field.path);
  }
  if (is_ignored_log_driver(spec.log_driver())) out.push_back("log driver " + spec.log_driver());
  return out;
}

bool has_valid_log_settings(const containers::ContainerSpec& spec) {
  return decode_log_options(spec.log_driver(), log_options_of(spec)).ok();
}

}  // namespace shoal::settings

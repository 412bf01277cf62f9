#include "cli/deploy/plan/keys.h"

#include <algorithm>
#include <array>

#include "base/types/strings.h"
#include "model/settings/field.h"

namespace shoal::cli::deploy {
namespace {

using enum KeyUse;

constexpr char kSame[] = "As on one host";
constexpr char kByCompose[] = "Compose applies it";
constexpr char kAsInStack[] = "As in a stack file";
constexpr char kNoSetting[] = "a service has no such setting; remove the key";
constexpr char kNoGpus[] =
    "GPU requests are not supported; add the vendor's runtime to shoald.toml, and use it as in "
    "`runtime: nvidia` with the variable `NVIDIA_VISIBLE_DEVICES=all`";
constexpr char kWindows[] = "It applies only to Windows";
constexpr char kNoModels[] = "Docker's model runner and providers are not supported; use an image";
constexpr char kUpdateKeys[] = "parallelism delay failure_action monitor max_failure_ratio order";

// docs/reference/compose.md has a copy of this table, which a test compares.
constexpr KeyRow kKeyRows[] = {
    {"", "name", kHonored, "The name of the stack"},
    {"", "services networks volumes secrets configs", kHonored, "Objects of the stack"},
    {"", "include version", kHonored, kByCompose},
    {"", "models", kRefused, kNoModels},

    {"services", "extends profiles env_file label_file", kHonored, kByCompose},
    {"services", "image build pull_policy pull_refresh_after platform", kHonored,
     "The image is pinned by its content"},
    {"services",
     "command entrypoint environment working_dir user group_add init tty stdin_open read_only "
     "stop_signal stop_grace_period healthcheck logging dns dns_opt dns_search extra_hosts "
     "sysctls ulimits cap_add cap_drop privileged security_opt shm_size oom_score_adj cpus "
     "mem_limit pids_limit tmpfs",
     kHonored, kSame},
    {"services", "cpu_quota cpu_period", kHonored, "Their ratio becomes the limit `cpus`"},
    {"services", "mem_reservation", kHonored, "The scheduler reserves this memory"},
    {"services", "scale deploy restart depends_on", kHonored, "Replicas, restarts and their order"},
    {"services", "labels", kHonored,
     "Labels of the containers; `shoal.*` and `traefik.*` become labels of the service"},
    {"services", "container_name hostname links networks ports", kHonored,
     "Names, networks and published ports"},
    {"services", "network_mode", kHonored, "Only `host`, `none` and `bridge`"},
    {"services", "pid ipc", kHonored, "Only `host`, or a namespace of the task's own"},
    {"services", "volumes secrets configs", kHonored, "Mounts"},
    {"services", "volumes_from", kHonored, "Only from a service of the project"},
    {"services", "devices", kHonored, "Only device files, not CDI names"},
    {"services", "runtime", kHonored, "The OCI runtime; the tasks run only on nodes that have it"},
    {"services", "expose", kIgnored, "Services on one network reach all of each other's ports"},
    {"services", "attach develop", kIgnored, "Only `compose up` and `compose watch` read it"},
    {"services", "credential_spec cpu_count cpu_percent", kIgnored, kWindows},
    {"services", "cpu_shares cpuset cpu_rt_period cpu_rt_runtime", kRefused,
     "a service has no such setting; limit it with cpus"},
    {"services",
     "annotations blkio_config cgroup_parent device_cgroup_rules domainname mac_address "
     "mem_swappiness memswap_limit oom_kill_disable storage_opt uts",
     kRefused, kNoSetting},
    {"services", "cgroup", kRefused, kNoSetting, "private"},
    {"services", "isolation", kRefused, kNoSetting, "default"},
    {"services", "userns_mode", kRefused, "user namespaces are not supported; remove the key",
     "host"},
    {"services", "gpus", kRefused, kNoGpus},
    {"services", "external_links", kRefused,
     "a service has no links to other projects; share an external network with them"},
    {"services", "pre_start post_start pre_stop", kRefused,
     "a service has no hooks; run the command in the entrypoint, or as a service of its own"},
    {"services", "use_api_socket", kRefused,
     "it copies your logins into a container; bind /var/run/docker.sock instead"},
    {"services", "models provider", kRefused, kNoModels},

    {"services.build",
     "context dockerfile args labels target tags network extra_hosts no_cache pull isolation",
     kHonored, "Compose builds the image on this node"},
    {"services.build", "cache_from cache_to", kIgnored, "The build uses this node's cache"},
    {"services.build",
     "dockerfile_inline additional_contexts secrets ssh platforms privileged entitlements "
     "no_cache_filter provenance sbom shm_size ulimits",
     kNeedsBuildKit,
     "it needs BuildKit; create a builder with `docker buildx create`, and set BUILDX_BUILDER to "
     "its name"},

    {"services.depends_on", "condition required", kHonored, "The order of the deployment"},
    {"services.depends_on", "restart", kHonored,
     "The service restarts when a deployment changes the tasks of its dependency"},
    {"services.healthcheck", "test disable interval timeout retries start_period start_interval",
     kHonored, "Only a server's unhealthy task is replaced"},
    {"services.logging", "driver options", kHonored, kSame},
    {"services.ulimits", "soft hard", kHonored, kSame},
    {"services.devices", "source target permissions", kHonored, kSame},
    {"services.secrets", "source target uid gid mode", kHonored, kAsInStack},
    {"services.configs", "source target uid gid mode", kHonored, kAsInStack},
    {"services.ports", "target published protocol host_ip mode name", kHonored, "A published port"},
    {"services.ports", "app_protocol", kHonored, "The scheme of the address that is printed"},
    {"services.networks", "aliases driver_opts", kHonored, kSame},
    {"services.networks", "priority gw_priority", kIgnored,
     "A task reaches outside addresses through its node, and not through an overlay"},
    {"services.networks", "ipv4_address ipv6_address link_local_ips mac_address interface_name",
     kRefused, "each task gets its own interface and addresses; connect to the service by name"},
    {"services.volumes", "source target read_only bind volume tmpfs", kHonored, kSame},
    {"services.volumes", "type", kHonored, "Only `volume`, `bind` and `tmpfs`"},
    {"services.volumes", "consistency", kIgnored, "On Linux, every mount is consistent"},
    {"services.volumes", "image", kRefused,
     "an image cannot be mounted; copy its files in a Dockerfile"},
    {"services.volumes.bind", "propagation create_host_path recursive", kHonored, kSame},
    {"services.volumes.bind", "selinux", kIgnored, "Shoal sets no SELinux labels"},
    {"services.volumes.volume", "nocopy subpath labels", kHonored, kSame},
    {"services.volumes.tmpfs", "size mode", kHonored, kSame},

    {"services.deploy",
     "mode replicas labels endpoint_mode placement resources restart_policy update_config "
     "rollback_config",
     kHonored, kAsInStack},
    {"services.deploy.placement", "constraints preferences max_replicas_per_node", kHonored,
     kAsInStack},
    {"services.deploy.placement.preferences", "spread", kHonored, kAsInStack},
    {"services.deploy.resources", "limits reservations", kHonored, kAsInStack},
    {"services.deploy.resources.limits", "cpus memory pids", kHonored, kAsInStack},
    {"services.deploy.resources.reservations", "cpus memory generic_resources", kHonored,
     kAsInStack},
    {"services.deploy.resources.reservations", "devices", kRefused, kNoGpus},
    {"services.deploy.restart_policy", "condition delay max_attempts window", kHonored, kAsInStack},
    {"services.deploy.update_config", kUpdateKeys, kHonored, kAsInStack},
    {"services.deploy.rollback_config", kUpdateKeys, kHonored, kAsInStack},

    {"networks", "name external labels internal attachable enable_ipv4 enable_ipv6 ipam", kHonored,
     "Settings of the overlay"},
    {"networks", "driver", kHonored, "Only `bridge` and `overlay`, which both become an overlay"},
    {"networks", "driver_opts", kHonored,
     "Options of the overlay. A bridge's options are refused, except for its name and defaults"},
    {"networks.ipam", "driver options config", kHonored, kSame},
    {"networks.ipam.config", "subnet gateway ip_range aux_addresses", kHonored, kSame},
    {"volumes", "name external labels driver driver_opts", kHonored, kSame},
    {"secrets", "name external labels file environment template_driver", kHonored,
     "A secret whose content can change"},
    {"secrets", "driver driver_opts", kRefused,
     "external secret stores are not supported; use file or environment"},
    {"configs", "name external labels file environment content template_driver", kHonored,
     "A config whose content can change"},
};

// In these sections, the first level has the names that users choose.
constexpr std::array<std::string_view, 8> kNamedSections = {
    "services",          "networks",        "volumes", "secrets", "configs", "services.depends_on",
    "services.networks", "services.ulimits"};

const KeyRow* find_key_row(std::string_view section, const std::string& key) {
  for (const KeyRow& row : kKeyRows) {
    if (row.section == section && std::ranges::contains(split(row.keys, ' '), key)) {
      return &row;
    }
  }
  return nullptr;
}

std::string dotted(const std::string& path, const std::string& key) {
  return path.empty() ? key : path + "." + key;
}

class KeyChecker {
 public:
  KeyChecker(const Project& project, Stack& stack) : project_(project), stack_(stack) {}

  // `path` is `section` with the names.
  void check_object(const Value& object, const std::string& section, const std::string& path) {
    for (const auto& [key, value] : members_at(object, "")) {
      if (key.starts_with("x-") || value.is_null()) continue;
      const KeyRow* const row = find_key_row(section, key);
      if (row == nullptr) {
        stack_.refusals.insert(dotted(path, key) +
                               ": Shoal does not know this key; remove it, or upgrade Shoal");
      } else if (row->use == kHonored || (row->use == kNeedsBuildKit && project_.has_buildkit)) {
        check_section(value, dotted(section, key), dotted(path, key));
      } else if (!settings::is_zero(value)) {
        report(*row, value, dotted(section, key), dotted(path, key));
      }
    }
  }

 private:
  void check_section(const Value& value, const std::string& section, const std::string& path) {
    const auto is_below_it = [&](const KeyRow& row) { return row.section == section; };
    if (std::ranges::none_of(kKeyRows, is_below_it)) return;
    for (const Value& item : items_at(value, "")) check_object(item, section, path);
    if (std::ranges::count(kNamedSections, section) == 0) return check_object(value, section, path);
    for (const auto& [name, item] : members_at(value, "")) {
      check_object(item, section, dotted(path, name));
    }
  }

  void report(const KeyRow& row, const Value& value, const std::string& key,
              const std::string& path) {
    if (row.use != kIgnored) {
      if (row.harmless == nullptr || value.text() != row.harmless) {
        stack_.refusals.insert(path + ": " + row.text);
      }
    } else {
      stack_.ignored.insert(key.substr(key.find('.') + 1));
    }
  }

  const Project& project_;
  Stack& stack_;
};

}  // namespace

std::span<const KeyRow> key_rows() { return kKeyRows; }

void check_keys(const Project& project, Stack& stack) {
  KeyChecker(project, stack).check_object(project.model, "", "");
}

}  // namespace shoal::cli::deploy

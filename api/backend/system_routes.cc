// The route of DescribeSystem, which is composed of the status and list calls.
#include <linux/magic.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <set>

#include "api/backend/routes.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "proto/resources.pb.h"

namespace shoal::api {
namespace {

using resources::SystemDescription;

// `key` ends with "=".
std::string os_release(std::string_view key, const char* if_missing) {
  for (const char* path : {"/etc/os-release", "/usr/lib/os-release"}) {
    const Result<std::string> file = read_file(path);
    if (!file) continue;
    for (const std::string_view text : split(*file, '\n')) {
      if (!text.starts_with(key)) continue;
      std::string line(text);
      // A string field must be UTF-8, which the file does not guarantee.
      std::erase_if(line, [](unsigned char c) { return c == '"' || c < ' ' || c > '~'; });
      return line.substr(key.size());
    }
  }
  return if_missing;
}

bool is_sysctl_on(const char* name) {
  const Result<std::string> value = read_file(format("/proc/sys/{}", name));
  return value && value->starts_with('1');
}

void describe_kernel(SystemDescription& system) {
  utsname kernel{};
  uname(&kernel);
  system.set_hostname(kernel.nodename);
  system.set_kernel_version(kernel.release);
  system.set_architecture(kernel.machine);
  const auto count = [](int name) { return static_cast<uint64_t>(std::max(0L, sysconf(name))); };
  system.set_cpus(static_cast<uint32_t>(count(_SC_NPROCESSORS_ONLN)));
  system.set_memory_bytes(count(_SC_PHYS_PAGES) * count(_SC_PAGESIZE));
  struct statfs cgroups{};
  const bool v1 = statfs("/sys/fs/cgroup", &cgroups) == 0 && cgroups.f_type == TMPFS_MAGIC;
  system.set_cgroup_version(v1 ? 1 : 2);
  system.set_ipv4_forwarding(is_sysctl_on("net/ipv4/ip_forward"));
  system.set_bridge_netfilter_v4(is_sysctl_on("net/bridge/bridge-nf-call-iptables"));
  system.set_bridge_netfilter_v6(is_sysctl_on("net/bridge/bridge-nf-call-ip6tables"));
}

// Counts one kind of object after the other. A count that fails becomes a warning, because `info`
// is most needed when containerd or the managers do not answer.
class SystemCounter : public std::enable_shared_from_this<SystemCounter> {
 public:
  SystemCounter(rpc::Handler& backend, SystemDescription system, Reply<SystemDescription> reply)
      : backend_(backend), system_(std::move(system)), reply_(std::move(reply)) {}

  void count_containers() {
    containers::ListRequest request;
    request.set_all(true);
    count("containers", rpc::kListContainers, request, &SystemCounter::count_images,
          [this](const containers::ListResponse& list) {
            uint32_t running = 0;
            uint32_t paused = 0;
            for (const containers::Container& container : list.containers()) {
              if (container.status().state() != containers::ContainerStatus::RUNNING) continue;
              ++(container.status().paused() ? paused : running);
            }
            system_.set_containers(static_cast<uint32_t>(list.containers_size()));
            system_.set_containers_running(running);
            system_.set_containers_paused(paused);
          });
  }

 private:
  void count_images() {
    count("images", rpc::kListImages, {}, &SystemCounter::count_nodes,
          [this](const containers::ListImagesResponse& list) {
            std::set<std::string> ids;
            for (const containers::Image& image : list.images()) ids.insert(image.id());
            system_.set_images(static_cast<uint32_t>(ids.size()));
          });
  }

  void count_nodes() {
    if (!system_.status().has_raft()) return finish();
    count("nodes", rpc::kListNodes, {}, &SystemCounter::finish,
          [this](const control::ListNodesResponse& list) {
            uint32_t managers = 0;
            for (const common::Node& node : list.nodes()) {
              if (node.manager().raft_id() != 0) ++managers;
            }
            system_.set_nodes(static_cast<uint32_t>(list.nodes_size()));
            system_.set_managers(managers);
          });
  }

  void finish() { reply_(system_); }

  template <typename Request, typename Response, typename Take>
  void count(const char* objects, const rpc::Method<Request, Response>& list,
             const std::type_identity_t<Request>& request, void (SystemCounter::*next)(),
             Take take) {
    backend_.call(list, request, reply_.deadline(),
                  [self = shared_from_this(), objects, next, take](const Result<Response>& listed,
                                                                   const std::string&) {
                    if (listed) {
                      take(*listed);
                    } else {
                      self->system_.add_warnings(std::string("cannot count the ") + objects + ": " +
                                                 listed.error().message);
                    }
                    ((*self).*next)();
                  });
  }

  rpc::Handler& backend_;
  SystemDescription system_;
  const Reply<SystemDescription> reply_;
};

}  // namespace

void add_system_routes(Routes& routes, rpc::Handler& backend, SystemDescription fixed) {
  // A route must not block, so the file is read now.
  fixed.set_operating_system(os_release("PRETTY_NAME=", "Linux"));
  fixed.set_os_version(os_release("VERSION_ID=", ""));
  routes.add(rpc::kDescribeSystem, [&backend, fixed](const auto&, const auto& reply) {
    backend.call(
        rpc::kStatus, {}, reply.deadline(),
        [&backend, fixed, reply](Result<control::StatusResponse> status, const std::string&) {
          if (!status) return reply(status.error());
          SystemDescription system = fixed;
          *system.mutable_status() = std::move(*status);
          describe_kernel(system);
          std::make_shared<SystemCounter>(backend, std::move(system), reply)->count_containers();
        });
  });
}

}  // namespace shoal::api

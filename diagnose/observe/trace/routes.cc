#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/runtime/files.h"
#include "diagnose/observe/flows/policy_hops.h"
#include "diagnose/observe/trace/trace.h"
#include "diagnose/observe/trace/workloads.h"
#include "worker/dns/policy/resolv_conf.h"

namespace shoal::diagnose {
namespace {

constexpr int kMaxTracedDestinations = 16;
constexpr size_t kMaxNameFile = 1U << 20;

// The container controls the file, so a symbolic link must not lead out of its root, and a FIFO or
// a device must not be opened.
Result<std::string> read_in_container(int32_t pid, const std::string& path) {
  const std::string root_path = "/proc/" + std::to_string(pid) + "/root";
  const UniqueFd root(open(root_path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  open_how how{.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
  const UniqueFd file(
      static_cast<int>(syscall(SYS_openat2, root.get(), path.c_str(), &how, sizeof how)));
  struct stat status{};
  if (!file.valid() || fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode) ||
      status.st_size == 0) {
    return not_found("the container has no regular file " + path);
  }
  return read_file("/proc/self/fd/" + std::to_string(file.get()), kMaxNameFile);
}

// Returns the file of /etc as the workload sees it, or else as Shoal offers it to the workload.
std::string read_name_file(const AgentContext& node, const OpenedWorkload& workload,
                           const std::string& name) {
  const worker::NamespaceRef& space = workload.space.ref;
  Result<std::string> text = not_found(name);
  if (workload.is_container) {
    text = read_in_container(space.pid, "/etc/" + name);
  } else if (workload.subject.command_prefix.empty()) {
    text = read_file(name == "hosts" ? "/etc/hosts" : node.settings.resolv_conf, kMaxNameFile);
  } else if (constexpr std::string_view kNamed = "/run/netns/"; space.path.starts_with(kNamed)) {
    text = read_file("/etc/netns/" + space.path.substr(kNamed.size()) + "/" + name, kMaxNameFile);
  }
  if (!text) {
    text = read_file(node.settings.run_dir + "/names/" + std::to_string(space.device) + "-" +
                         std::to_string(space.inode) + "/" + name,
                     kMaxNameFile);
  }
  return text ? *text : "";
}

Result<agent::NameTrace> trace_workloads_name(const AgentContext& node, OpenedWorkload& workload,
                                              const std::string& name) {
  NameSetup& setup = workload.names;
  setup.resolv_conf = read_name_file(node, workload, "resolv.conf");
  setup.hosts = read_name_file(node, workload, "hosts");
  // The file of a namespace that was attached a moment ago may not be written yet.
  if (setup.resolv_conf.empty() && setup.resolver_port != 0)
    setup.resolv_conf = "nameserver 127.0.0.11";
  const Result<std::string> hosts_own = read_file(node.settings.resolv_conf, kMaxNameFile);
  if (setup.host_upstreams.empty() && hosts_own) {
    for (const auto& upstream : worker::dns::upstreams_of_resolv_conf(*hosts_own)) {
      setup.host_upstreams.emplace_back(upstream.socket.ip, upstream.zone);
    }
  }
  agent::NameTrace out = SHOAL_TRY(trace_name(workload.subject, workload.space.fd, setup, name));
  if (workload.is_container && setup.own_upstreams.empty()) {
    judge_outdated_servers(workload.subject, name, plan_lookups(setup.resolv_conf, name).servers,
                           setup.host_upstreams, out);
  }
  out.mutable_hop()->set_node(workload.subject.hostname);
  return out;
}

Result<agent::TraceSourceResponse> serve_trace_source(const AgentContext& node,
                                                      const agent::TraceSourceRequest& request) {
  if (request.destinations_size() > kMaxTracedDestinations) {
    return invalid_argument("cannot trace more than 16 destinations in one call");
  }
  std::vector<HostPort> addresses;
  for (const agent::TraceFlow& flow : request.destinations()) {
    addresses.push_back(SHOAL_TRY(parse_flow(flow)));
  }
  OpenedWorkload workload = SHOAL_TRY(open_workload(node, request.handle(), addresses));
  agent::TraceSourceResponse out;
  if (!request.name().empty()) {
    *out.mutable_name() = SHOAL_TRY(trace_workloads_name(node, workload, request.name()));
  }
  if (addresses.empty()) return out;
  SHOAL_TRY(trace_destinations(workload.subject, std::move(workload.space.fd), request, out));
  std::vector<Ip> dns_servers;
  dns_servers.reserve(workload.names.own_upstreams.size());
  for (const auto& server : workload.names.own_upstreams) dns_servers.push_back(server.ip);
  node.strand.call([&] {
    for (agent::DestinationTrace& trace : *out.mutable_destinations()) {
      add_outbound_policy(node.parts(), workload.subject, dns_servers, trace);
    }
  });
  return out;
}

Result<agent::TraceTargetResponse> serve_trace_target(const AgentContext& node,
                                                      const agent::TraceTargetRequest& request) {
  std::vector<HostPort> addresses;
  if (const Result<Ip> source = Ip::parse(request.source_address())) addresses.push_back({*source});
  OpenedWorkload workload = SHOAL_TRY(open_workload(node, request.handle(), addresses));
  agent::TraceTargetResponse out =
      SHOAL_TRY(trace_target(workload.subject, std::move(workload.space.fd), request));
  node.strand.call([&] { add_inbound_policy(node.parts(), workload.subject, request, out); });
  return out;
}

}  // namespace

void add_trace_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  routes.add(rpc::kDescribeWorkload,
             [node](const agent::DescribeWorkloadRequest& request, api::Caller&) {
               return describe_workload(node, request);
             });
  routes.add(rpc::kTraceSource, [node](const agent::TraceSourceRequest& request, api::Caller&) {
    return serve_trace_source(node, request);
  });
  routes.add(rpc::kTraceTarget, [node](const agent::TraceTargetRequest& request, api::Caller&) {
    return serve_trace_target(node, request);
  });
}

}  // namespace shoal::diagnose

#include "node/host/cleanup.h"

#include <unistd.h>

#include <condition_variable>
#include <filesystem>
#include <future>
#include <mutex>
#include <set>
#include <vector>

#include "api/docker/http/server.h"
#include "api/libnetwork/plugin.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/number.h"
#include "containers/engine/container_shutdown.h"
#include "containers/host/host_shutdown.h"
#include "node/exposure/exposed_networks.h"
#include "node/host/overlay_removal.h"
#include "node/process/daemon_locks.h"
#include "vxlan/filter/dns_table.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/firewall_table.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "worker/dataplane/client/floating_ip_client.h"
#include "worker/host/hostnet/forwarding.h"
#include "worker/kernel/docker_forward.h"
#include "worker/kernel/nat_exemptions.h"
#include "worker/service/balance/engine.h"
#include "worker/service/ingress/ingress_plane.h"

namespace shoal::node {
namespace {

namespace fs = std::filesystem;

constexpr char kLog[] = "cleanup";
// The kernel needs tens of milliseconds to remove one endpoint.
constexpr std::chrono::seconds kEndpointTimeout{10};

void collect(const Status& status, const std::string& step, ErrorList& errors) {
  if (!status) errors.add(status.error().wrap(step));
}

Error still_running(const Error& error) {
  return conflict("cannot clean up: " + error.message +
                  ": stop it first, for example with `systemctl stop shoald`");
}

// A state directory that is missing or not writable has no daemon, and does not stop the cleanup.
Result<std::optional<FileLock>> lock_state_dir(const Paths& paths) {
  Result<FileLock> lock = FileLock::acquire(paths.lock());
  if (lock) return std::optional<FileLock>(std::move(*lock));
  if (lock.error().code != ErrorClass::kConflict) return std::optional<FileLock>();
  return conflict("shoald is running with the state directory " + paths.state_dir);
}

// Returns the result of the first pass that has applied `state`.
template <typename Pass, typename Reconciler, typename State>
Pass apply_state(Reconciler& reconciler, State state) {
  const auto passed = std::make_shared<std::promise<Pass>>();
  reconciler.set_state(std::move(state),
                       [passed](Pass pass) { passed->set_value(std::move(pass)); });
  return passed->get_future().get();
}

void stop_containers(const Paths& paths, ErrorList& errors) {
  worker::ContainerShutdown containers(paths.containerd, paths.containers_dir);
  for (const Error& error : containers.shut_down()) errors.add(error);
}

Status remove_ingress(const Paths& paths, ErrorList& errors) {
  worker::IngressPlaneOptions options;
  options.run_dir = paths.run_dir;
  const auto plane = SHOAL_TRY(worker::IngressPlane::start(std::move(options)));
  const auto pass = apply_state<worker::IngressPass>(*plane, worker::IngressState());
  for (const Error& error : pass.errors) errors.add(error);
  return ok_status();
}

std::vector<worker::DepartedEndpoint> stored_local_endpoints(const Paths& paths) {
  const auto loaded = worker::LocalDirectory::load(paths.state_dir);
  if (!loaded) {
    log::warn(kLog, "continuing without the stored local endpoints error={}",
              loaded.error().message);
    return {};
  }
  const auto ledger = worker::PluginShell::load(paths.state_dir);
  if (!ledger) {
    log::warn(kLog, "cannot return interfaces to network plugins error={}", ledger.error().message);
  }
  std::vector<worker::DepartedEndpoint> endpoints;
  for (const auto& [id, attachment] : loaded->endpoints) {
    if (attachment.space.is_host()) continue;
    const bool of_plugin = ledger && ledger->contains(id.str());
    endpoints.push_back({id, attachment.endpoint.network_id, attachment.space,
                         of_plugin ? ledger->at(id.str()).answer.link : std::string()});
  }
  return endpoints;
}

Status remove_local_networks(const Paths& paths, ErrorList& errors) {
  worker::HostState nothing;
  nothing.departed = stored_local_endpoints(paths);
  std::mutex mutex;  // Guards `pending`.
  std::condition_variable removed;
  std::set<EndpointId> pending;
  for (const worker::DepartedEndpoint& endpoint : nothing.departed) pending.insert(endpoint.id);
  worker::HostPlaneOptions options;
  options.run_dir = paths.run_dir;
  options.on_endpoint_departed = [&](const EndpointId& id) {
    const std::lock_guard lock(mutex);
    pending.erase(id);
    removed.notify_all();
  };
  const auto plane = SHOAL_TRY(worker::HostPlane::start(std::move(options)));
  const auto pass = apply_state<worker::HostPass>(*plane, std::move(nothing));
  for (const Error& error : pass.problems) errors.add(error);
  // Endpoints are removed on other threads, which drop their queues when the reconciler ends.
  std::unique_lock lock(mutex);
  while (!pending.empty()) {
    const size_t before = pending.size();
    if (removed.wait_for(lock, kEndpointTimeout, [&] { return pending.size() < before; })) continue;
    return deadline_exceeded("timed out waiting for endpoint " + pending.begin()->str());
  }
  return ok_status();
}

// The reconciler keeps IP forwarding on while another runtime's bridges rely on it, and keeps the
// table that restricts forwarding to those bridges. That runtime would have enabled forwarding
// itself, so the setting stays and only the table goes.
Status leave_forwarding_to_others(const Paths& paths, ErrorList& errors) {
  bool left = false;
  for (const Family family : {Family::kV4, Family::kV6}) {
    if (!SHOAL_TRY(worker::Forwarding::disown(paths.run_dir, family))) continue;
    left = true;
    log::warn(kLog,
              "IP forwarding stays enabled for another container runtime, and Shoal no longer "
              "restricts it: check the host firewall's forward policy family={}",
              family == Family::kV4 ? "IPv4" : "IPv6");
  }
  return left ? remove_local_networks(paths, errors) : ok_status();
}

// It must outlast the DNAT rules.
Status remove_port_filter() {
  const vxlan::NamespaceFd host = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  return vxlan::remove_table(host, vxlan::kFirewallTable);
}

Status remove_nat_exemptions() {
  return worker::NatExemptions::remove_tables(SHOAL_TRY(vxlan::NamespaceFd::open_own()));
}

// Each attached namespace has a directory RUN_DIR/names/DEVICE-INODE; see NameFileStore.
std::vector<worker::NamespaceRef> attached_namespaces(const Paths& paths) {
  std::vector<worker::NamespaceRef> found;
  std::error_code error;
  for (fs::directory_iterator at(paths.run_dir + "/names", error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    std::string_view rest = name;
    const auto device = consume_number<uint64_t>(rest);
    if (!device || !rest.starts_with('-')) continue;
    const auto inode = leading_number<uint64_t>(rest.substr(1));
    if (!inode) continue;
    worker::NamespaceRef netns;
    netns.device = *device;
    netns.inode = *inode;
    if (Result<std::string> path = read_file(at->path() / "netns")) netns.path = std::move(*path);
    found.push_back(std::move(netns));
  }
  return found;
}

// Removes what has no counterpart in the host's namespace. The reconcilers have done this already,
// unless the stored endpoints are missing or damaged.
Status clear_namespace(const worker::NamespaceRef& netns) {
  const Result<worker::OpenedNamespace> opened = worker::open_namespace(netns);
  if (!opened) {
    const ErrorClass code = opened.error().code;
    const bool gone = code == ErrorClass::kNotFound || code == ErrorClass::kInvalidArgument;
    return gone ? ok_status() : Status(opened.error());
  }
  SHOAL_TRY(SHOAL_TRY(worker::BalanceEngine::open())->lead(opened->ref, {}));
  SHOAL_TRY(vxlan::remove_dns_redirect(opened->fd));
  SHOAL_TRY(vxlan::remove_table(opened->fd, vxlan::kSharedDnsTableId));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(opened->fd));
  for (const vxlan::Link& link : SHOAL_TRY(vxlan::dump_links(socket))) {
    const bool child =
        link.kind == vxlan::LinkKind::kMacvlan || link.kind == vxlan::LinkKind::kIpvlan;
    if (!child || link.alias.empty() || !vxlan::carries_mark(link)) continue;
    SHOAL_TRY(vxlan::delete_link_with_alias(socket, link.alias));
  }
  return ok_status();
}

void clear_attached_namespaces(const Paths& paths, ErrorList& errors) {
  const std::vector<worker::NamespaceRef> attached = attached_namespaces(paths);
  worker::NameFileStore files({.run_dir = paths.run_dir, .resolv_conf = paths.resolv_conf});
  for (const worker::NamespaceRef& netns : attached) {
    const Status cleared = netns.path.empty() ? ok_status() : clear_namespace(netns);
    collect(cleared, "cannot clean up network namespace " + netns.path, errors);
    // After a failure the files stay, so that the next cleanup finds the namespace again.
    if (cleared) files.remove(netns);
  }
}

// A directory that holds anything else stays.
void remove_run_dir(const Paths& paths, ErrorList& errors) {
  std::error_code error;
  if (fs::is_socket(paths.socket, error)) {
    collect(remove_file(paths.socket), "control socket", errors);
  }
  for (const std::string& socket : {paths.docker_socket(), paths.read_only_socket()}) {
    if (!fs::is_socket(socket, error)) continue;
    collect(api::docker::remove_stale_socket(socket), "Docker API socket", errors);
  }
  // Another daemon may be serving this socket, and then it stays.
  (void)api::docker::remove_stale_socket(api::libnetwork::kDefaultPluginSocket);
  collect(worker::HostShutdown(paths.run_dir).cancel(), "record of a shutdown", errors);
  api::docker::remove_spooled_bodies(paths.spool_dir());
  fs::remove_all(paths.run_dir + "/floating", error);
  fs::remove_all(paths.run_dir + "/interfaces", error);
  for (const char* each : {"/names", "/netns", ""}) rmdir((paths.run_dir + each).c_str());
}

}  // namespace

Status clean_up(const Paths& paths) {
  const auto state_lock = lock_state_dir(paths);
  if (!state_lock) return still_running(state_lock.error());
  const Result<UniqueFd> run_lock = lock_run_dir(paths.run_dir, RunDirUser::kCleanup);
  if (!run_lock) {
    const Error& error = run_lock.error();
    return error.code == ErrorClass::kConflict ? still_running(error) : error;
  }
  if (const Status alone = require_no_other_daemon(); !alone) return still_running(alone.error());

  ErrorList errors;
  stop_containers(paths, errors);
  // The containers may need DNS and the tunnel until they have stopped.
  collect(worker::dataplane::Supervisor::stop_process(paths.run_dir), "cannot stop shoal-dataplane",
          errors);
  collect(worker::dataplane::remove_floating_ips_here(), "cannot remove the floating IPs", errors);
  const size_t earlier_errors = errors.errors().size();
  // IP forwarding is restored with the local networks, and only if the ingress interface is gone.
  collect(remove_ingress(paths, errors), "cannot remove the routing mesh", errors);
  for (const Error& error : remove_overlays(paths, {})) errors.add(error);
  collect(remove_local_networks(paths, errors), "cannot remove local networks", errors);
  if (errors.errors().size() == earlier_errors) {
    collect(leave_forwarding_to_others(paths, errors), "cannot release IP forwarding", errors);
    collect(remove_port_filter(), "cannot remove the table shoal-firewall", errors);
    collect(remove_nat_exemptions(), "cannot remove the tables shoal-no-nat", errors);
  }
  collect(worker::apply_docker_forward(paths.run_dir, {}), "cannot remove the chain SHOAL-FORWARD",
          errors);
  clear_attached_namespaces(paths, errors);
  collect(clean_up_exposed_networks(paths), "cannot remove the exposed networks", errors);
  remove_run_dir(paths, errors);

  for (const Error& error : errors.errors()) {
    log::error(kLog, "cleanup step failed error={}", error.message);
  }
  if (!errors.empty()) {
    return internal_error(
        "cleanup is incomplete: fix the errors above and run `shoald --cleanup` again, or reboot");
  }
  log::info(kLog, "removed Shoal's kernel state and kept the stored state state_dir={}",
            paths.state_dir);
  return ok_status();
}

}  // namespace shoal::node

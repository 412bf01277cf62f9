#include "cni/commands.h"

#include <chrono>
#include <thread>

#include "base/codec/unicode.h"
#include "cni/netns.h"
#include "cni/result.h"
#include "cni/settings.h"
#include "proto/rpc/deferred_release.h"
#include "proto/rpc/local_call.h"
#include "proto/rpc/table.h"

namespace shoal::cni {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr char kRuntime[] = "cni";
constexpr std::string_view kShoalAlias = "shoal:";  // begins the alias of each link that Shoal made
// An attach may have to wait for the election of a leader.
constexpr uint32_t kCallSeconds = 20;
// systemd restarts shoald after 2 s. Podman holds a lock for all networks while the plugin waits.
constexpr std::chrono::seconds kRestartWait{5};
constexpr std::chrono::milliseconds kRetryInterval{50};

class Daemon {
 public:
  // Until `wait` has passed, a call is repeated if the daemon is unreachable or unavailable. Every
  // call that the plugin makes is idempotent.
  Daemon(const Request& request, std::chrono::seconds wait)
      : socket_(request.socket),
        remedies_{.socket = request.socket_remedy, .timeout = ""},
        retry_until_(SteadyClock::now() + wait) {}

  template <typename In, typename Out>
  Result<Out> call(const rpc::Method<In, Out>& method, const In& request) {
    while (true) {
      Out response;
      const Status status = call_once(method.name, request, response);
      if (status) return response;
      if (!is_transient(status.error()) || SteadyClock::now() >= retry_until_) {
        return status.error();
      }
      std::this_thread::sleep_for(kRetryInterval);
    }
  }

  // Reports whether the last call could connect.
  bool reached() const { return reached_; }

  static bool is_transient(const Error& error) {
    return failure_of(error).code == Code::kTryAgainLater;
  }

 private:
  Status call_once(const char* method, const google::protobuf::MessageLite& request,
                   google::protobuf::MessageLite& response) {
    reached_ = false;
    rpc::LocalCall call = SHOAL_TRY(rpc::LocalCall::open(socket_, method, kCallSeconds, remedies_));
    reached_ = true;
    call.send(request);
    call.end();
    for (bool more = true; more;) more = SHOAL_TRY(call.receive(response));
    return ok_status();
  }

  std::string socket_;
  rpc::Remedies remedies_;
  SteadyClock::time_point retry_until_;
  bool reached_ = false;
};

rpc::DeferredRelease attachment_of(const Request& request) {
  return {kRuntime, request.name,
          attachment_key(request.environment.container_id, request.environment.ifname)};
}

external::Owner owner_of(const rpc::DeferredRelease& attachment) {
  external::Owner owner;
  owner.set_runtime(attachment.runtime);
  owner.set_group(attachment.group);
  owner.set_key(attachment.key);
  return owner;
}

Status release(Daemon& daemon, const external::Owner& owner) {
  external::ReleaseExternalRequest request;
  *request.mutable_owner() = owner;
  SHOAL_TRY(daemon.call(rpc::kReleaseExternal, request));
  return ok_status();
}

// An empty field of `pattern` matches every value.
Result<external::ListExternalResponse> list(Daemon& daemon, const rpc::DeferredRelease& pattern) {
  external::ListExternalRequest request;
  *request.mutable_owner() = owner_of(pattern);
  return daemon.call(rpc::kListExternal, request);
}

Result<external::CheckExternalResponse> describe(Daemon& daemon, const std::string& network) {
  external::CheckExternalRequest request;
  request.set_network(network);
  return daemon.call(rpc::kCheckExternal, request);
}

Failure netns_failure(const Error& error) {
  if (error.code == ErrorClass::kNotFound) return {Code::kUnknownContainer, error.message};
  if (error.code == ErrorClass::kInvalidArgument) return {Code::kInvalidEnvironment, error.message};
  return failure_of(error);
}

Failure unsupported_failure(const Error& error) {
  if (error.code != ErrorClass::kUnimplemented) return failure_of(error);
  return {Code::kUnsupportedField, error.message};
}

// Returns the namespace's links. The specification requires an error if one has the requested name,
// also for a second ADD of the same attachment.
Result<Observed> links_before_add(const Environment& environment) {
  const Netns netns = SHOAL_TRY(Netns::open(environment.netns));
  Observed observed = SHOAL_TRY(netns.links());
  if (observed.find(environment.ifname) == nullptr) return observed;
  return already_exists("interface " + environment.ifname + " already exists in " +
                        quote(environment.netns) + ": choose another CNI_IFNAME, or run DEL first");
}

bool can_publish(const external::CheckExternalResponse& network) {
  return !network.internal() && network.driver() != "macvlan" && network.driver() != "ipvlan";
}

// A runtime passes a container's ports to each of its networks, in any order. A network that cannot
// publish leaves them to the others. Overlays share them, but a local network publishes them only
// if it is the first.
Result<bool> should_publish(Daemon& daemon, const Request& request, const std::string& name,
                            const Observed& observed) {
  // A worker may not know a new network yet, and the attach has the last word on errors.
  const auto network = describe(daemon, name);
  if (network && !can_publish(*network)) return false;
  const bool overlay = !network || network->driver() == "overlay";
  for (const Link& link : observed.links) {
    if (!link.alias.starts_with(kShoalAlias) || !is_utf8(link.name)) continue;
    const std::string key = attachment_key(request.environment.container_id, link.name);
    const external::ListExternalResponse siblings = SHOAL_TRY(list(daemon, {kRuntime, "", key}));
    for (const external::Endpoint& sibling : siblings.endpoints()) {
      const auto other = describe(daemon, sibling.network_id());
      const bool other_overlay = !other || other->driver() == "overlay";
      const bool publishes = other ? can_publish(*other) : !sibling.internal();
      if (publishes && !(overlay && other_overlay)) return false;
    }
  }
  return true;
}

Result<external::Endpoint> connect(Daemon& daemon, const Request& request,
                                   external::Settings settings, const Observed& observed) {
  if (!settings.ports().empty()) {
    const bool publish = SHOAL_TRY(should_publish(daemon, request, settings.network(), observed));
    if (!publish) settings.clear_ports();
  }
  external::ConnectExternalRequest message;
  *message.mutable_owner() = owner_of(attachment_of(request));
  *message.mutable_settings() = std::move(settings);
  message.set_netns(request.environment.netns);
  message.set_ifname(request.environment.ifname);
  const auto connected = SHOAL_TRY(daemon.call(rpc::kConnectExternal, message));
  return connected.endpoint();
}

Outcome run_add(const Request& request) {
  const Result<Arguments> arguments = parse_arguments(request.environment.args);
  if (!arguments) return Failure{Code::kInvalidEnvironment, arguments.error().message};
  if (const Status supported = check_supported(request.config); !supported) {
    return unsupported_failure(supported.error());
  }
  Result<external::Settings> settings = settings_of(request, *arguments);
  if (!settings) return failure_of(settings.error());
  // A malformed prevResult must fail before anything is attached.
  if (const auto trial = result_of(request, {}); !trial) return failure_of(trial.error());

  Daemon daemon(request, kRestartWait);
  const rpc::DeferredRelease attachment = attachment_of(request);
  // Otherwise the daemon could carry out an earlier DEL after this ADD.
  if (rpc::is_deferred(request.socket, attachment)) {
    const Status released = release(daemon, owner_of(attachment));
    if (!released) return failure_of(released.error());
    rpc::forget_deferred(request.socket, attachment);
  }
  const Result<Observed> observed = links_before_add(request.environment);
  if (!observed) return netns_failure(observed.error());
  const auto endpoint = connect(daemon, request, std::move(*settings), *observed);
  if (!endpoint) return failure_of(endpoint.error());
  return result_of(request, *endpoint).value();
}

// Disconnects a container that keeps running while the daemon is down.
Status remove_interface(const Environment& environment) {
  const Result<Netns> netns = Netns::open(environment.netns);
  if (!netns) return ok_status();
  const Observed observed = SHOAL_TRY(netns->links());
  const Link* const link = observed.find(environment.ifname);
  if (link == nullptr || !link->alias.starts_with(kShoalAlias)) return ok_status();
  return netns->remove(*link);
}

// Podman does not repeat a DEL that failed, and it then keeps the namespace. DEL therefore succeeds
// while the daemon is down or stopping, and leaves the release to the daemon's next start.
Status run_del(const Request& request) {
  Daemon daemon(request, {});
  const rpc::DeferredRelease attachment = attachment_of(request);
  Status released = release(daemon, owner_of(attachment));
  if (!released && Daemon::is_transient(released.error())) {
    const Status deferred = rpc::defer_release(request.socket, attachment);
    // Without its directory, the daemon has not run since the host booted.
    if (!deferred && deferred.error().code == ErrorClass::kNotFound) return ok_status();
    if (!deferred) return deferred.error().wrap(released.error().message);
    released = release(daemon, owner_of(attachment));
    if (!released && Daemon::is_transient(released.error())) {
      return remove_interface(request.environment);
    }
  }
  if (released) rpc::forget_deferred(request.socket, attachment);
  return released;
}

Outcome run_check(const Request& request) {
  if (find_field(request.config, "prevResult") == nullptr) {
    return Failure{Code::kInvalidConfig, "CHECK requires \"prevResult\", the result of ADD"};
  }
  Daemon daemon(request, kRestartWait);
  const auto found = list(daemon, attachment_of(request));
  if (!found) return failure_of(found.error());
  const std::string what = "container " + request.environment.container_id;
  if (found->endpoints().empty()) {
    return Failure{Code::kUnknownContainer, what + " has no interface " +
                                                request.environment.ifname + " on network " +
                                                quote(request.name)};
  }
  const Result<Netns> netns = Netns::open(request.environment.netns);
  if (!netns) return netns_failure(netns.error());
  const Result<Observed> observed = netns->observe();
  if (!observed) return Failure{Code::kIoFailure, observed.error().message};
  const auto problems = differences(request, found->endpoints(0), *observed);
  if (!problems) return failure_of(problems.error());
  if (problems->empty()) return {};
  std::string message;
  for (const std::string& problem : *problems) {
    message += message.empty() ? what + ": " : "; ";
    message += problem;
  }
  return Failure{Code::kCheckFailed, message};
}

Status run_gc(const Request& request) {
  const std::set<std::string> valid = SHOAL_TRY(valid_attachments(request.config));
  Daemon daemon(request, kRestartWait);
  const external::ListExternalResponse all = SHOAL_TRY(list(daemon, {kRuntime, request.name, ""}));
  ErrorList errors;
  for (const external::Endpoint& endpoint : all.endpoints()) {
    if (valid.contains(endpoint.owner().key())) continue;
    const Status released = release(daemon, endpoint.owner());
    if (!released) errors.add(released.error().wrap("cannot remove endpoint " + endpoint.name()));
  }
  return errors.empty() ? ok_status() : Status(errors.join());
}

Outcome run_status(const Request& request) {
  if (const Status supported = check_supported(request.config); !supported) {
    return unsupported_failure(supported.error());
  }
  const Result<std::string> network = network_of(request);
  if (!network) return failure_of(network.error());
  Daemon daemon(request, {});
  const auto described = describe(daemon, *network);
  if (described) return {};
  // Without the daemon, containers keep their traffic but cannot resolve names.
  const bool down = !daemon.reached() && Daemon::is_transient(described.error());
  return Failure{down ? Code::kLimitedConnectivity : Code::kNotAvailable,
                 described.error().message};
}

}  // namespace

Outcome run(const Request& request) {
  if (request.command == Command::kAdd) return run_add(request);
  if (request.command == Command::kCheck) return run_check(request);
  if (request.command == Command::kStatus) return run_status(request);
  const Status status = request.command == Command::kDel ? run_del(request) : run_gc(request);
  if (!status) return failure_of(status.error());
  return {};
}

}  // namespace shoal::cni

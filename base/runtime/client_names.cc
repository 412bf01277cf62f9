#include "base/runtime/client_names.h"

#include <net/if.h>
#include <unistd.h>

#include <chrono>
#include <utility>
#include <vector>

#include "base/codec/crc32c.h"
#include "base/runtime/files.h"
#include "base/runtime/hosts_file.h"
#include "base/runtime/program.h"
#include "base/types/client_suffix.h"
#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal {
namespace {

// How soon another program's change is undone. A check costs a few system calls.
constexpr std::chrono::seconds kNameCheckInterval{2};
constexpr std::chrono::seconds kResolvectlTimeout{5};
constexpr std::string_view kResolvedStub = "127.0.0.53";

// Returns "" if the file lists none.
std::string first_name_server(const std::string& resolv_conf) {
  const Result<std::string> text = read_file(resolv_conf);
  if (!text) return "";
  for (const std::string_view line : split(*text, '\n')) {
    const std::vector<std::string_view> words = split_words(line);
    if (words.size() > 1 && words[0] == "nameserver") return std::string(words[1]);
  }
  return "";
}

// resolved stops using its fallback servers as soon as any link has a server. Its own resolv.conf
// shows whether a server for other names is left.
bool resolved_serves_lookups(const ClientNameFiles& files) {
  return first_name_server(files.resolv_conf) == kResolvedStub &&
         !first_name_server(files.resolved + "/resolv.conf").empty();
}

}  // namespace

Result<std::string> client_domain(std::string_view network) {
  std::string domain = to_lowercase(network) + std::string(kClientSuffix);
  if (is_hosts_name(domain)) return domain;
  return invalid_argument(
      format("the name of network {} cannot be part of a host name: use a network whose name has "
             "at most 63 letters, digits, hyphens or underscores",
             network));
}

std::string client_link_name(std::string_view domain) {
  return format("shoal_x{:08x}", crc32c(as_bytes(domain)));
}

Status remove_stale_client_names(const ClientNameFiles& files) {
  const auto is_stale = [](std::string_view domain) {
    return if_nametoindex(client_link_name(domain).c_str()) == 0;
  };
  return edit_hosts_file(
      files.hosts, [&](std::string_view text) { return without_hosts_lines(text, is_stale); });
}

ClientNames::ClientNames(std::string domain, ClientNameFiles files)
    : domain_(std::move(domain)),
      link_(client_link_name(domain_)),
      files_(std::move(files)),
      thread_([this] { run(); }) {}

ClientNames::~ClientNames() { stop(); }

void ClientNames::stop() {
  {
    const std::lock_guard lock(mutex_);
    stop_.request_stop();
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void ClientNames::set(OverlayNames names) {
  const std::lock_guard lock(mutex_);
  pending_ = std::move(names);
  changed_.notify_all();
}

Status ClientNames::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

Status ClientNames::wait() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return stop_.stop_requested() || (!pending_ && !applying_); });
  return status_;
}

Status ClientNames::remove() {
  stop();
  return set_hosts_lines(files_.hosts, domain_, "");
}

// The result changes whenever the link's settings may have been lost. resolved saves them in
// netif/IFINDEX, and replaces its socket when it starts.
std::string ClientNames::resolved_state() const {
  const unsigned index = if_nametoindex(link_.c_str());
  return format("{} {} {} {}", resolved_serves_lookups(files_), index,
                file_stamp(format("{}/netif/{}", files_.resolved, index)),
                file_stamp(files_.resolved + "/io.systemd.Resolve"));
}

bool ClientNames::configure_resolved(const std::optional<Ip>& server) const {
  const auto resolvectl = [this](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), files_.resolvectl);
    return run_program(arguments, kResolvectlTimeout, stop_.get_token()).ok();
  };
  if (access(files_.resolved.c_str(), F_OK) != 0) return false;
  // The server comes last, so that it never gets a query for another domain.
  const bool configured =
      server && resolved_serves_lookups(files_) && resolvectl({"default-route", link_, "no"}) &&
      resolvectl({"domain", link_, "~" + domain_}) && resolvectl({"llmnr", link_, "no"}) &&
      resolvectl({"dnssec", link_, "no"}) && resolvectl({"dnsovertls", link_, "no"}) &&
      resolvectl({"dns", link_, server->str()}) && resolved_serves_lookups(files_);
  const std::string saved = format("{}/netif/{}", files_.resolved, if_nametoindex(link_.c_str()));
  if (!configured && !stop_.stop_requested() && access(saved.c_str(), F_OK) == 0) {
    resolvectl({"revert", link_});
  }
  return configured;
}

void ClientNames::run() {
  OverlayNames names;
  std::string resolved_seen;
  std::optional<std::string> hosts_seen;  // It is unset while the file needs an update.
  bool uses_resolved = false;
  const auto has_work = [this] { return stop_.stop_requested() || pending_.has_value(); };
  std::unique_lock lock(mutex_);
  changed_.wait(lock, has_work);
  while (!stop_.stop_requested()) {
    if (pending_ && *pending_ != names) {
      if (pending_->server != names.server) resolved_seen.clear();
      names = std::move(*pending_);
      if (!uses_resolved) hosts_seen.reset();
    }
    pending_.reset();
    applying_ = true;
    lock.unlock();
    if (resolved_state() != resolved_seen) {
      uses_resolved = configure_resolved(names.server);
      resolved_seen = resolved_state();
      hosts_seen.reset();
    }
    Status applied;
    if (const std::string stamp = file_stamp(files_.hosts);
        hosts_seen != stamp && !stop_.stop_requested()) {
      applied = set_hosts_lines(files_.hosts, domain_,
                                uses_resolved ? std::string_view() : names.records);
      hosts_seen = applied ? std::optional(stamp) : std::nullopt;
    }
    lock.lock();
    status_ = std::move(applied);
    applying_ = false;
    changed_.notify_all();
    changed_.wait_for(lock, kNameCheckInterval, has_work);
  }
}

}  // namespace shoal

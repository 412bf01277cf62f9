#include "worker/assembly/adapters.h"

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "base/runtime/pace.h"
#include "vxlan/filter/dns_table.h"
#include "worker/assignments/cache_log.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::worker {
namespace {

constexpr int kCacheNice = 10;

dataplane::NamespaceOwner owner_of(const NamespaceRef& space) {
  return {space.path, space.inode, space.pid};
}

std::string cache_file(const std::string& directory) {
  return directory + "/" + std::string(kCacheFile);
}

std::string cache_log_file(const std::string& directory) {
  return directory + "/" + std::string(kCacheLogFile);
}

}  // namespace

void KernelAdapter::set_state(WorkerState state, std::function<void(PassResult)> done) {
  data_plane_->set_state(std::move(state), [this, done = std::move(done)](PassResult result) {
    strand_.post([done, result = std::move(result)]() mutable { done(std::move(result)); });
  });
}

void KernelAdapter::check_namespace(NamespaceRef ref, std::string ifname,
                                    std::function<void(Result<NamespaceRef>)> done) {
  data_plane_->check_namespace(std::move(ref), std::move(ifname),
                               [this, done = std::move(done)](Result<NamespaceRef> space) {
                                 strand_.post([done, space = std::move(space)] { done(space); });
                               });
}

void KernelAdapter::remove_all(std::function<void(Status)> done) {
  data_plane_->remove_all([this, done = std::move(done)](Status status) {
    strand_.post([done, status = std::move(status)] { done(status); });
  });
}

void BalanceAdapter::lead(const NamespaceRef& space, std::vector<NetworkId> networks,
                          std::function<void(Status)> done) {
  balancer_->lead(space, std::move(networks), [this, done = std::move(done)](Status status) {
    strand_.post([done, status = std::move(status)] { done(status); });
  });
}

void BalanceAdapter::change(std::vector<VipChange> changes, std::function<void()> done) {
  balancer_->change(std::move(changes), [this, done = std::move(done)] {
    if (done) strand_.post(done);
  });
}

Result<uint16_t> ResolversAdapter::serve(const std::string& sandbox, const NamespaceRef& space,
                                         std::vector<NetworkId> networks, bool may_forward) {
  OpenedNamespace opened = SHOAL_TRY(open_namespace(space));
  const uint16_t port = SHOAL_TRY(server_.serve(
      {sandbox, {std::move(networks), may_forward, {}}, std::nullopt, owner_of(opened.ref)},
      opened.fd.get()));
  spaces_.insert_or_assign(sandbox, OpenedNamespace{std::move(opened.fd), space});
  return port;
}

Result<uint16_t> ResolversAdapter::serve_shared(const std::string& sandbox,
                                                const NamespaceRef& space,
                                                std::vector<NetworkId> networks) {
  if (!shared_rules_) shared_rules_ = SHOAL_TRY(SharedDnsRules::start());
  OpenedNamespace opened = SHOAL_TRY(open_namespace(space));
  const uint16_t port = SHOAL_TRY(server_.serve(
      {sandbox, {std::move(networks), true, {}}, vxlan::dns_bypass_source(), owner_of(opened.ref)},
      opened.fd.get()));
  shared_rules_->add(sandbox, std::move(opened), port);
  return port;
}

void ResolversAdapter::when_redirected(std::function<void()> done) {
  server_.when_current([this, done = std::move(done)] {
    if (!shared_rules_) return done();
    shared_rules_->after([&strand = strand_, done] { strand.post(done); });
  });
}

Status ResolversAdapter::update(const std::string& sandbox, std::vector<NetworkId> networks,
                                bool may_forward) {
  return server_.update(sandbox, std::move(networks), may_forward);
}

Status ResolversAdapter::configure(const std::string& sandbox, SpaceNames names) {
  if (!spaces_.contains(sandbox)) {
    dns::SpaceSettings shared;
    shared.project = std::move(names.resolver.project);
    return server_.configure(sandbox, std::move(shared));
  }
  add_defaults(names, defaults_);
  SHOAL_TRY(server_.configure(sandbox, names.resolver));
  files_.write(spaces_.at(sandbox).ref, std::move(names));
  return ok_status();
}

void ResolversAdapter::stop(const std::string& sandbox) {
  server_.stop(sandbox);
  const auto space = spaces_.find(sandbox);
  if (space == spaces_.end()) {
    // The data plane process keeps serving the namespace after this daemon.
    if (shared_rules_ && !server_.frozen()) shared_rules_->remove(sandbox);
    return;
  }
  files_.remove(space->second.ref);
  files_.after([kept_open = std::make_shared<OpenedNamespace>(std::move(space->second))] {});
  spaces_.erase(space);
}

StateDirectory::StateDirectory(std::string directory, Strand& strand)
    : directory_(std::move(directory)),
      strand_(strand),
      cache_thread_("shoal-cache", kCacheNice),
      endpoints_(overlay_files::endpoints_path(directory_), "shoal-disk", strand) {}

Result<StateDirectory::Loaded> StateDirectory::load(const std::string& directory) {
  Loaded out;
  out.state = SHOAL_TRY(overlay_files::load(directory));
  const std::string cache = cache_file(directory);
  const Result<std::string> cluster = read_file(cache, kMaxCacheFile);
  if (!cluster && cluster.error().code == ErrorClass::kNotFound) return out;
  // A file beyond the size limit is damaged too.
  if (!cluster && cluster.error().code != ErrorClass::kInvalidArgument) return cluster.error();
  auto decoded =
      cluster ? decode_cache(as_bytes(*cluster), cache) : Result<CachedCluster>(cluster.error());
  if (decoded) {
    out.cluster = std::move(*decoded);
    if (const auto changes = read_file(cache_log_file(directory), kMaxCacheFile)) {
      apply_cache_changes(decode_cache_log(as_bytes(*changes), as_bytes(*cluster)),
                          out.cluster->cluster, out.cluster->assignments);
    }
    return out;
  }
  // The managers say it again; until then what is attached stays as it is.
  log::warn("state", "ignoring a damaged assignment cache and waiting for the managers file={}",
            cache);
  if (decoded.error().code != ErrorClass::kUnimplemented) {
    (void)set_aside(cache, "shoald creates it again");
  }
  return out;
}

void StateDirectory::remove(const std::string& directory) {
  for (const Status& removed :
       {overlay_files::remove(directory), remove_file(cache_file(directory)),
        remove_file(cache_log_file(directory))}) {
    if (!removed)
      log::error("state", "cannot remove a state file error={}", removed.error().message);
  }
}

void StateDirectory::save_epoch(uint64_t epoch, std::function<void(Status)> done) {
  endpoints_.run([this, epoch] { return overlay_files::write_epoch(directory_, epoch); },
                 std::move(done));
}

void StateDirectory::save_cluster(ClusterInfo cluster, Catalogue::Content content,
                                  std::function<void(Status)> done) {
  auto write = [this, cluster = std::move(cluster),
                content = std::make_shared<const Catalogue::Content>(std::move(content))] {
    shoal::Pace pace;
    const Bytes file = encode_cache(cluster, *content, [&pace] { pace.rest_when_due(); });
    // The earlier log stays valid until the cache is replaced.
    Status written = write_file_atomic(cache_file(directory_), as_text(file));
    if (!written) return written;
    log_is_new_ = true;
    return write_file_atomic(cache_log_file(directory_), as_text(begin_cache_log(file)), 0600,
                             Outlives::kProcess);
  };
  write_cache(std::move(write), std::move(done));
}

void StateDirectory::log_cluster_changes(CacheChanges changes, std::function<void(Status)> done) {
  auto write = [this, changes = std::move(changes)]() -> Status {
    const std::string path = cache_log_file(directory_);
    if (!log_is_whole_) return conflict("cannot continue " + path + " after a failed write");
    SHOAL_TRY(append_to_file(path, as_text(encode_cache_changes(changes))));
    return std::exchange(log_is_new_, false) ? sync_directory_of(path) : ok_status();
  };
  write_cache(std::move(write), std::move(done));
}

void StateDirectory::write_cache(std::function<Status()> write, std::function<void(Status)> done) {
  cache_thread_.post([this, write = std::move(write), done = std::move(done)] {
    const Status written = write();
    log_is_whole_ = written.ok();
    if (!written) log::warn("state", "cannot write a state file error={}", written.error().message);
    strand_.post([done, written] { done(written); });
  });
}

}  // namespace shoal::worker

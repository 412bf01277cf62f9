#include "worker/host/local/adapters.h"

#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxFile = 64U << 20;

std::string networks_file(const std::string& directory) { return directory + "/local_networks"; }
std::string endpoints_directory(const std::string& directory) {
  return directory + "/local_endpoints";
}

Result<LocalRecords> load_networks(const std::string& path) {
  const Result<std::string> records = read_file(path, kMaxFile);
  if (records) return decode_local(as_bytes(*records), path);
  if (records.error().code == ErrorClass::kNotFound) return LocalRecords();
  return records.error();
}

}  // namespace

void HostKernelAdapter::set_state(HostState state, std::function<void(HostPass)> done) {
  plane_->set_state(std::move(state), [this, done = std::move(done)](HostPass result) {
    strand_.post([done, result = std::move(result)]() mutable { done(std::move(result)); });
  });
}

void HostKernelAdapter::check_namespace(NamespaceRef ref, std::string ifname,
                                        std::function<void(Result<NamespaceRef>)> done) {
  plane_->check_namespace(std::move(ref), std::move(ifname),
                          [this, done = std::move(done)](Result<NamespaceRef> space) {
                            strand_.post([done, space = std::move(space)] { done(space); });
                          });
}

void HostKernelAdapter::check_host_namespace(NamespaceRef ref,
                                             std::function<void(Result<NamespaceRef>)> done) {
  plane_->check_host_namespace(std::move(ref),
                               [this, done = std::move(done)](Result<NamespaceRef> space) {
                                 strand_.post([done, space = std::move(space)] { done(space); });
                               });
}

void HostKernelAdapter::host_routes(std::function<void(Result<std::vector<Prefix>>)> done) {
  plane_->host_routes([this, done = std::move(done)](Result<std::vector<Prefix>> routes) {
    strand_.post([done, routes = std::move(routes)] { done(routes); });
  });
}

void HostKernelAdapter::server_ports(NamespaceRef ref,
                                     std::function<void(Result<vxlan::ServerPorts>)> done) {
  plane_->server_ports(std::move(ref),
                       [this, done = std::move(done)](Result<vxlan::ServerPorts> ports) {
                         strand_.post([done, ports = std::move(ports)] { done(ports); });
                       });
}

void HostPortsAdapter::take(const EndpointId& id, std::string owner,
                            std::vector<PortRequest> requests, const RelayTarget& to,
                            std::function<void(Result<std::vector<PortBinding>>)> done) {
  thread_.post([this, id, to, owner = std::move(owner), requests = std::move(requests),
                done = std::move(done)] {
    auto taken = reservations_.take(id, owner, requests);
    serve_loopback(id, to);
    strand_.post([done, taken = std::move(taken)] { done(taken); });
  });
}

void HostPortsAdapter::take_again(const EndpointId& id, std::string owner,
                                  std::vector<PortBinding> bindings, const RelayTarget& to,
                                  std::function<void(Status)> done) {
  thread_.post([this, id, to, owner = std::move(owner), bindings = std::move(bindings),
                done = std::move(done)] {
    const Status taken = reservations_.take_again(id, owner, bindings);
    serve_loopback(id, to);
    strand_.post([done, taken] { done(taken); });
  });
}

void HostPortsAdapter::leave_unbound(const EndpointId& id) {
  thread_.post([this, id] { reservations_.leave_unbound(id); });
}

void HostPortsAdapter::relay(const EndpointId& id, const RelayTarget& to) {
  thread_.post([this, id, to] {
    relay_->drop(id);
    serve_loopback(id, to);
  });
}

void HostPortsAdapter::serve_loopback(const EndpointId& id, const RelayTarget& to) {
  if (to.addresses.empty()) return;
  std::vector<LoopbackRelay::Listener> listeners;
  for (const PortProtocol protocol : {PortProtocol::kTcp, PortProtocol::kUdp}) {
    for (auto& [socket, port] : reservations_.loopback_sockets(id, protocol, to.any_address)) {
      listeners.push_back({std::move(socket), to, port, protocol});
    }
  }
  if (!listeners.empty()) relay_->serve(id, std::move(listeners));
}

void HostPortsAdapter::rename(const EndpointId& id, const std::string& owner) {
  thread_.post([this, id, owner] { reservations_.rename(id, owner); });
}

void HostPortsAdapter::release(const EndpointId& id) {
  thread_.post([this, id] {
    relay_->drop(id);
    reservations_.release(id);
  });
}

PiledFile::PiledFile(std::string path, Outlives outlives, const char* thread, Strand& strand)
    : path_(std::move(path)), outlives_(outlives), strand_(strand), thread_(thread) {}

PiledFile::~PiledFile() {
  lifetime_.end();
  if (!waiting_) return;
  thread_.post([path = path_, outlives = outlives_, encode = std::move(waiting_)] {
    const Status written = MirroredFile(path).write(as_text(encode()), outlives);
    if (!written)
      log::error("local", "cannot persist local network state error={}", written.error().message);
  });
}

void PiledFile::write(std::function<Bytes()> encode, std::function<void(Status)> done) {
  waiting_ = std::move(encode);
  dones_.push_back(std::move(done));
  if (!writing_) write_next();
}

void PiledFile::write_next() {
  if (!waiting_) return;
  writing_ = true;
  auto dones =
      std::make_shared<std::vector<std::function<void(Status)>>>(std::exchange(dones_, {}));
  thread_.post([this, dones, encode = std::exchange(waiting_, nullptr), owner = lifetime_.watch()] {
    const Bytes file = encode();
    const Status written = MirroredFile(path_).write(as_text(file), outlives_);
    strand_.post([this, dones, owner, written] {
      if (owner.ended()) return;
      writing_ = false;
      write_next();
      for (const auto& done : *dones) done(written);
    });
  });
}

LocalDirectory::LocalDirectory(const std::string& directory, Strand& strand)
    : networks_(networks_file(directory), Outlives::kPower, "shoal-localnet", strand),
      endpoints_(endpoints_directory(directory), "shoal-localend", strand) {}

Status LocalDirectory::prepare(const std::string& directory) {
  const std::string path = networks_file(directory);
  const auto check = [&path](const std::string& content) {
    return status_of(decode_local(as_bytes(content), path));
  };
  SHOAL_TRY(MirroredFile(path).repair_or_advise(
      check, "start shoald, create the local networks again, and restart their containers"));
  return EndpointDirectory::prepare(endpoints_directory(directory));
}

Result<LocalDirectory::Loaded> LocalDirectory::load(const std::string& directory) {
  Loaded out;
  out.networks = SHOAL_TRY(load_networks(networks_file(directory)));
  out.endpoints = SHOAL_TRY(EndpointDirectory::load(endpoints_directory(directory)));
  return out;
}

void LocalDirectory::save_networks(LocalRecords records, std::function<void(Status)> done) {
  networks_.write([records = std::move(records)] { return encode_local(records); },
                  std::move(done));
}

}  // namespace shoal::worker

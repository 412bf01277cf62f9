// The real ports of LocalNetworks: host's plane and state directory behind
// worker/host/local/ports.h. Used on the strand only; what blocks or belongs to another thread is
// handed over.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "worker/host/hostnet/host_plane.h"
#include "worker/host/hostnet/loopback_relay.h"
#include "worker/host/hostnet/reserve.h"
#include "worker/host/local/ports.h"
#include "worker/sandbox/endpoint_directory.h"

namespace shoal::worker {

class HostKernelAdapter final : public HostKernel {
 public:
  HostKernelAdapter(std::unique_ptr<HostPlane> plane, Strand& strand)
      : plane_(std::move(plane)), strand_(strand) {}

  void set_state(HostState state, std::function<void(HostPass)> done) override;
  void check_namespace(NamespaceRef ref, std::string ifname,
                       std::function<void(Result<NamespaceRef>)> done) override;
  void check_host_namespace(NamespaceRef ref,
                            std::function<void(Result<NamespaceRef>)> done) override;
  void host_routes(std::function<void(Result<std::vector<Prefix>>)> done) override;
  void server_ports(NamespaceRef ref,
                    std::function<void(Result<vxlan::ServerPorts>)> done) override;

 private:
  std::unique_ptr<HostPlane> plane_;
  Strand& strand_;
};

// Refusals look through /proc: on a thread of its own.
class HostPortsAdapter final : public HostPorts {
 public:
  HostPortsAdapter(std::unique_ptr<LoopbackRelay> relay, Strand& strand)
      : strand_(strand), relay_(std::move(relay)) {}

  void take(const EndpointId& id, std::string owner, std::vector<PortRequest> requests,
            const RelayTarget& to,
            std::function<void(Result<std::vector<PortBinding>>)> done) override;
  void take_again(const EndpointId& id, std::string owner, std::vector<PortBinding> bindings,
                  const RelayTarget& to, std::function<void(Status)> done) override;
  void leave_unbound(const EndpointId& id) override;
  void relay(const EndpointId& id, const RelayTarget& to) override;
  void rename(const EndpointId& id, const std::string& owner) override;
  void release(const EndpointId& id) override;

 private:
  void serve_loopback(const EndpointId& id, const RelayTarget& to);

  Strand& strand_;
  std::unique_ptr<LoopbackRelay> relay_;
  Reservations reservations_;  // on the thread
  WorkThread thread_{"shoal-ports"};
};

// A file that is written whole, on a thread of its own. While it is, the newer contents pile up
// into one: the newest is written, and everybody told.
class PiledFile {
 public:
  PiledFile(std::string path, Outlives outlives, const char* thread, Strand& strand);
  ~PiledFile();  // on the strand; finishes what was asked for

  // `encode` runs on the file's thread.
  void write(std::function<Bytes()> encode, std::function<void(Status)> done);

 private:
  void write_next();

  const std::string path_;
  const Outlives outlives_;
  Strand& strand_;
  Lifetime lifetime_;
  bool writing_ = false;
  std::function<Bytes()> waiting_;
  std::vector<std::function<void(Status)>> dones_;
  WorkThread thread_;  // last: joined first
};

// Of the state directory: the file "local_networks", and the directory "local_endpoints" with a
// file for each endpoint, named by its id.
class LocalDirectory final : public LocalDisk {
 public:
  struct Loaded {
    LocalRecords networks;
    EndpointRecords endpoints;
  };

  LocalDirectory(const std::string& directory, Strand& strand);

  // As EndpointDirectory::prepare().
  static Status prepare(const std::string& directory);

  // Blocking; changes nothing. What is absent is an empty state; a damaged file is kDataLoss.
  static Result<Loaded> load(const std::string& directory);

  void save_networks(LocalRecords records, std::function<void(Status)> done) override;
  void save_endpoint(Attachment attachment, std::function<void(Status)> done) override {
    endpoints_.save_endpoint(std::move(attachment), std::move(done));
  }
  void forget_endpoint(const EndpointId& id, std::function<void(Status)> done) override {
    endpoints_.forget_endpoint(id, std::move(done));
  }

 private:
  PiledFile networks_;
  EndpointDirectory endpoints_;
};

}  // namespace shoal::worker

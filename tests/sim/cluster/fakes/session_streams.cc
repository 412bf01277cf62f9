#include "tests/sim/cluster/fakes/session_streams.h"

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "manager/dispatcher/server.h"
#include "tests/sim/cluster/fakes/connection.h"

namespace shoal::cluster_sim {
namespace {

// A manager's write completes while the worker has at most this many bytes left to read.
constexpr size_t kFlowWindow = 256U << 10;

class ClientEnd;

// A daemon keeps its gRPC channel to each manager, so its later streams need no TLS handshake.
bool is_first_contact(const std::shared_ptr<Process>& client,
                      const std::shared_ptr<Process>& server) {
  using Key = std::weak_ptr<Process>;
  static std::map<Key, std::set<Key, std::owner_less<>>, std::owner_less<>> clients;
  return clients[server].emplace(client).second;
}

// Calls a method of one end on that end's gRPC thread.
template <typename End, typename Method, typename... Arguments>
void post_to(const std::shared_ptr<End>& end, Method method, Arguments... arguments) {
  end->process().post(Process::Thread::kRpc, std::bind_front(method, end, std::move(arguments)...));
}

class ManagerEnd final : public manager::SessionStream,
                         public std::enable_shared_from_this<ManagerEnd> {
 public:
  ManagerEnd(Process& process, Events events, std::shared_ptr<Connection> connection,
             std::weak_ptr<ClientEnd> worker)
      : SessionStream(process.world(), std::move(events)),
        process_(process.shared_from_this()),
        connection_(std::move(connection)),
        worker_(std::move(worker)) {}

  Process& process() const { return *process_; }
  void receive(const std::string& message) {
    inbox_.push_back(message);
    progress();
  }
  // The worker has read a message. Only a write that waits for the window wakes the manager.
  void consumed(size_t bytes) {
    unread_ -= bytes;
    if (writing_) post_to(shared_from_this(), &ManagerEnd::progress);
  }
  void broken() {
    if (std::exchange(broken_, true)) return;
    connection_->abort(Connection::Side::kServer);
    on_cancel();
    progress();
  }

 private:
  void start_read(grpc::ByteBuffer& message) override {
    reading_ = &message;
    if (broken_ || !inbox_.empty()) post_to(shared_from_this(), &ManagerEnd::progress);
  }
  void start_write(const grpc::ByteBuffer& message) override;
  void name_leader(const std::string& address) override { leader_ = address; }
  void cancel() override { post_to(shared_from_this(), &ManagerEnd::broken); }
  void send_status(const grpc::Status& status) override {
    post_to(shared_from_this(), &ManagerEnd::transmit_status, status);
  }
  void transmit(const std::string& message);
  void transmit_status(const grpc::Status& status);
  void progress();

  std::shared_ptr<Process> process_;
  std::shared_ptr<Connection> connection_;
  std::weak_ptr<ClientEnd> worker_;
  std::deque<std::string> inbox_;
  grpc::ByteBuffer* reading_ = nullptr;
  bool writing_ = false;
  size_t unread_ = 0;
  std::string leader_;
  bool broken_ = false;
};

// It moves the messages for a worker's stream, or for one that a follower forwards.
class ClientEnd {
 public:
  ClientEnd(Network& network, Process& process, const HostPort& manager,
            const manager::SessionRequest& request)
      : network_(network),
        process_(process.shared_from_this()),
        address_(manager),
        manager_host_(network.owner_of(manager.ip)),
        request_(request) {}
  virtual ~ClientEnd() = default;

  Process& process() const { return *process_; }
  void receive(const std::string& message) {
    inbox_.push_back(message);
    progress();
  }
  void ended(const grpc::Status& status, const std::string& leader) {
    if (status_) return;
    status_ = status;
    leader_ = leader;
    connection_->abort(Connection::Side::kClient);
    progress();
  }

 protected:
  void dial();
  void read_into(dispatch::ManagerMessage& in) {
    reading_ = &in;
    if (status_ || !inbox_.empty()) post_to(self(), &ClientEnd::progress);
  }
  void send(const dispatch::WorkerMessage& out) {
    post_to(self(), &ClientEnd::transmit, out.SerializeAsString());
  }
  void let_go() {
    writing_ended_ = true;
    post_to(self(), &ClientEnd::progress);
  }
  void hang_up() { post_to(self(), &ClientEnd::ended, grpc::Status::CANCELLED, ""); }

 private:
  virtual std::shared_ptr<ClientEnd> self() = 0;
  virtual void report_read(bool ok) = 0;
  virtual void report_written(bool ok) = 0;
  virtual void report_done(const grpc::Status& status, const std::string& leader,
                           const NodeId& peer) = 0;

  void accept();
  void transmit(const std::string& message);
  void progress();

  Network& network_;
  std::shared_ptr<Process> process_;
  const HostPort address_;
  const HostIndex manager_host_;
  manager::SessionRequest request_;
  std::shared_ptr<Connection> connection_;
  std::shared_ptr<ManagerEnd> manager_;  // It exists once the manager has accepted the stream.
  std::deque<std::string> inbox_;
  dispatch::ManagerMessage* reading_ = nullptr;
  std::optional<grpc::Status> status_;
  std::string leader_;
  bool writing_ended_ = false;
  bool done_ = false;
};

template <typename Stream>
class ClientStream : public Stream, public ClientEnd {
 public:
  template <typename Argument>
  ClientStream(Argument& argument, Network& network, Process& process, const HostPort& server,
               const manager::SessionRequest& request)
      : Stream(argument), ClientEnd(network, process, server, request) {}

 private:
  std::shared_ptr<ClientEnd> self() override { return {this->shared_from_this(), this}; }
  void start_read(dispatch::ManagerMessage& in) override { read_into(in); }
  void start_write(const dispatch::WorkerMessage& out) override { send(out); }
  void cancel() override { hang_up(); }
  void report_read(bool ok) override { this->on_read(ok); }
  void report_written(bool ok) override { this->on_written(ok); }
};

class WorkerEnd final : public ClientStream<worker::Stream> {
 public:
  using ClientStream::ClientStream;

 private:
  void start(dispatch::ManagerMessage& in, const dispatch::WorkerMessage& out) override {
    dial();
    read_into(in);
    send(out);
  }
  void stop_writing() override { let_go(); }
  void report_done(const grpc::Status& status, const std::string& leader,
                   const NodeId& peer) override {
    on_done(status, parse_leader(leader), peer);
  }
};

class FollowerEnd final : public ClientStream<manager::LeaderStream> {
 public:
  using ClientStream::ClientStream;

 private:
  void start() override { dial(); }
  void release() override { let_go(); }
  void report_done(const grpc::Status& status, const std::string&, const NodeId&) override {
    on_done(status);
  }
};

void ManagerEnd::start_write(const grpc::ByteBuffer& message) {
  std::vector<grpc::Slice> slices;
  SHOAL_CHECK(message.Dump(&slices).ok(), "a message cannot be read");
  std::string bytes;
  for (const grpc::Slice& slice : slices) bytes.append(slice.begin(), slice.end());
  post_to(shared_from_this(), &ManagerEnd::transmit, std::move(bytes));
}

void ManagerEnd::transmit(const std::string& message) {
  charge_message(message.size());
  connection_->send(Connection::Side::kServer, message.size(), [worker = worker_, message] {
    if (const auto end = worker.lock()) post_to(end, &ClientEnd::receive, message);
  });
  unread_ += message.size();
  writing_ = true;
  progress();
}

void ManagerEnd::transmit_status(const grpc::Status& status) {
  charge_message(0);
  connection_->send(Connection::Side::kServer, 0, [worker = worker_, status, leader = leader_] {
    if (const auto end = worker.lock()) post_to(end, &ClientEnd::ended, status, leader);
  });
  connection_->close(Connection::Side::kServer);
  broken_ = true;
  progress();
  on_done();
}

void ManagerEnd::progress() {
  if (writing_ && (broken_ || unread_ <= kFlowWindow)) {
    writing_ = false;
    on_written(!broken_);
  }
  if (reading_ == nullptr || (inbox_.empty() && !broken_)) return;
  grpc::ByteBuffer& into = *std::exchange(reading_, nullptr);
  if (broken_) return on_read(false);
  charge_message(inbox_.front().size());
  const grpc::Slice bytes(inbox_.front());
  inbox_.pop_front();
  into = grpc::ByteBuffer(&bytes, 1);
  on_read(true);
}

void ClientEnd::dial() {
  connection_ = Connection::dial(network_, *process_, address_, kClusterPort);
  connection_->on_closed(Connection::Side::kClient, [end = self()] {
    post_to(end, &ClientEnd::ended, grpc::Status(grpc::UNAVAILABLE, "Connection reset"), "");
  });
  connection_->send(Connection::Side::kClient, 0, [end = self()] { end->accept(); });
}

// The manager's kernel calls this when the stream's headers arrive.
void ClientEnd::accept() {
  const auto on_manager = [&sockets = network_.host(manager_host_)](Job job) {
    sockets.process->post(Process::Thread::kRpc, std::move(job));
  };
  connection_->on_closed(Connection::Side::kServer, [end = self(), on_manager] {
    on_manager([end] {
      if (end->manager_) end->manager_->broken();
    });
  });
  on_manager([this, end = self()] {
    const Network::Sockets& sockets = network_.host(manager_host_);
    if (sockets.dispatcher == nullptr) return connection_->abort(Connection::Side::kServer);
    Process::charge(Work::kConnection);
    if (is_first_contact(process_, sockets.process)) Process::charge(Work::kHandshake);
    request_.caller = network_.host(process_->host()).certificate;
    request_.source = network_.address_of(process_->host());
    sockets.dispatcher->accept(request_, [&](ManagerEnd::Events events) {
      manager_ =
          std::make_shared<ManagerEnd>(*sockets.process, std::move(events), connection_, end);
      return manager_;
    });
  });
}

void ClientEnd::transmit(const std::string& message) {
  if (status_) return report_written(false);
  charge_message(message.size());
  connection_->send(Connection::Side::kClient, message.size(), [this, end = self(), message] {
    network_.host(manager_host_).process->post(Process::Thread::kRpc, [end, message] {
      if (end->manager_) end->manager_->receive(message);
    });
  });
  report_written(true);
}

void ClientEnd::progress() {
  if (reading_ != nullptr && !inbox_.empty()) {
    const std::string message = std::move(inbox_.front());
    inbox_.pop_front();
    charge_message(message.size());
    manager_->consumed(message.size());
    network_.host(process_->host()).session_bytes += message.size();
    SHOAL_CHECK(std::exchange(reading_, nullptr)->ParseFromString(message), "a malformed message");
    return report_read(true);
  }
  if (!status_) return;
  if (std::exchange(reading_, nullptr) != nullptr) report_read(false);
  if (!writing_ended_ || std::exchange(done_, true)) return;
  const NodeId manager = manager_ ? network_.host(manager_host_).certificate.node : NodeId();
  report_done(*status_, leader_, manager);
}

}  // namespace

std::shared_ptr<worker::Stream> make_fake_stream(Network& network, Process& worker,
                                                 const HostPort& manager,
                                                 const std::optional<HostPort>& unreachable) {
  const manager::SessionRequest request{.unreachable = unreachable};
  return std::make_shared<WorkerEnd>(worker.strand(), network, worker, manager, request);
}

std::shared_ptr<manager::LeaderStream> make_forwarded_stream(Network& network, Process& follower,
                                                             const HostPort& leader,
                                                             const manager::ForwardedNode& from) {
  const manager::LeaderStream::Post post = [&follower](std::function<void()> job) {
    follower.strand().post(std::move(job));
  };
  const manager::SessionRequest request{.forwarded = from};
  return std::make_shared<FollowerEnd>(post, network, follower, leader, request);
}

}  // namespace shoal::cluster_sim

#include "tests/sim/cluster/fakes/manager_channel.h"

#include <map>
#include <string>
#include <utility>

#include "manager/dispatcher/server.h"
#include "tests/sim/cluster/fakes/connection.h"
#include "tests/sim/cluster/fakes/session_streams.h"

namespace shoal::cluster_sim {
namespace {

using google::protobuf::Message;

// The client's side of one unary call.
struct UnaryCall : std::enable_shared_from_this<UnaryCall> {
  std::shared_ptr<Process> client;
  std::shared_ptr<Connection> connection;
  Message* response = nullptr;
  worker::ManagerChannel::Done done;

  void end(const grpc::Status& status, const std::string& leader = "",
           const std::string& bytes = "") {
    if (!done) return;
    connection->abort(Connection::Side::kClient);
    client->post(Process::Thread::kRpc,
                 [into = response, reply = std::exchange(done, nullptr), status, leader, bytes] {
                   charge_message(bytes.size());
                   SHOAL_CHECK(into->ParseFromString(bytes), "a malformed response");
                   reply(status, parse_leader(leader));
                 });
  }
};

template <typename Request, typename Response>
void serve_call(const Network::Sockets& server, const manager::Caller& caller,
                const std::shared_ptr<UnaryCall>& call, const std::string& bytes) {
  if (server.dispatcher == nullptr) return call->connection->abort(Connection::Side::kServer);
  const auto messages = std::make_shared<std::pair<Request, Response>>();
  charge_message(bytes.size());
  SHOAL_CHECK(messages->first.ParseFromString(bytes), "a malformed request");
  const auto reply = [call, messages](const grpc::Status& status, const std::string& leader) {
    const std::string answer = messages->second.SerializeAsString();
    charge_message(answer.size());
    call->connection->send(Connection::Side::kServer, answer.size(),
                           [=] { call->end(status, leader, answer); });
  };
  server.dispatcher->serve({caller, reply}, messages->first, messages->second);
}

auto server_of(std::string_view method) {
  namespace d = dispatch;
  using Serve = void (*)(const Network::Sockets&, const manager::Caller&,
                         const std::shared_ptr<UnaryCall>&, const std::string&);
  static const std::map<std::string_view, Serve> kMethods = {
      {"AttachEndpoint", &serve_call<d::AttachEndpointRequest, d::AttachEndpointResponse>},
      {"DetachEndpoint", &serve_call<d::DetachEndpointRequest, d::DetachEndpointResponse>},
      {"ForwardCall", &serve_call<d::ForwardCallRequest, d::ForwardCallResponse>},
      {"ProbeLeader", &serve_call<d::ProbeLeaderRequest, d::ProbeLeaderResponse>},
      {"RenameEndpoint", &serve_call<d::RenameEndpointRequest, d::RenameEndpointResponse>},
      {"ReportLeave", &serve_call<d::ReportLeaveRequest, d::ReportLeaveResponse>},
  };
  SHOAL_CHECK(kMethods.contains(method), "an unsimulated call");
  return kMethods.at(method);
}

class FakeChannel final : public worker::ManagerChannel {
 public:
  FakeChannel(Network& network, Process& process, const HostPort& manager)
      : network_(network), process_(process), manager_(manager) {}

  std::shared_ptr<worker::Stream> make_stream(Strand& /*strand*/,
                                              const std::optional<HostPort>& unreachable) override {
    return make_fake_stream(network_, process_, manager_, unreachable);
  }

  Cancel call(std::string_view method, const Message& request, Message& response,
              std::optional<Duration> timeout, Done done) override {
    const auto serve = server_of(method);
    const auto call = std::make_shared<UnaryCall>();
    call->client = process_.shared_from_this();
    call->connection = Connection::dial(network_, process_, manager_, kClusterPort);
    call->response = &response;
    call->done = std::move(done);
    call->connection->on_closed(Connection::Side::kClient,
                                [call] { call->end({grpc::UNAVAILABLE, "Connection reset"}); });
    const std::string bytes = request.SerializeAsString();
    charge_message(bytes.size());
    call->connection->send(Connection::Side::kClient, bytes.size(),
                           [=, &server = network_.host(network_.owner_of(manager_.ip)),
                            caller = network_.host(process_.host()).certificate] {
                             server.process->post(Process::Thread::kRpc, [=, &server] {
                               serve(server, caller, call, bytes);
                             });
                           });
    if (timeout) {
      process_.world().after(*timeout,
                             [call] { call->end({grpc::DEADLINE_EXCEEDED, "Deadline Exceeded"}); });
    }
    return [weak = std::weak_ptr(call)] {
      if (const auto pending = weak.lock()) pending->end(grpc::Status::CANCELLED);
    };
  }

 private:
  Network& network_;
  Process& process_;
  const HostPort manager_;
};

}  // namespace

worker::ConnectToManager fake_channels(Network& network, Process& process) {
  return [&network, &process](const HostPort& address) {
    return std::make_shared<FakeChannel>(network, process, address);
  };
}

manager::LeaderLink fake_leader_link(Network& network, Process& process) {
  manager::LeaderLink link;
  link.make_stream = [&network, &process](const HostPort& leader, const auto& from) {
    return make_forwarded_stream(network, process, leader, from);
  };
  link.call = [&network, &process](const HostPort& leader, const Message& request,
                                   const manager::LeaderLink::Done& done) {
    const auto response = std::make_shared<dispatch::ForwardCallResponse>();
    const auto ended = [&process, response, done](const grpc::Status& status, const auto&) {
      process.strand().post(std::bind_front(done, status, response->response()));
    };
    FakeChannel channel(network, process, leader);
    return channel.call("ForwardCall", request, *response, std::nullopt, ended);
  };
  return link;
}

}  // namespace shoal::cluster_sim

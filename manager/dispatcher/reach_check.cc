#include "manager/dispatcher/reach_check.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "proto/agent_ports.pb.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

// The second round repeats lost probes, and collects those that were slower than the calls.
constexpr int kReachRounds = 2;
constexpr uint32_t kReachConnectMs = 1500;

class ReachCheck : public std::enable_shared_from_this<ReachCheck> {
 public:
  ReachCheck(ReachQuestion question, ReachCall call, std::function<void(Reach)> done)
      : question_(std::move(question)),
        call_(std::move(call)),
        done_(std::move(done)),
        nodes_(question_.nodes.size()) {
    if (question_.transport != ReachTransport::kTunnelOrRelay) question_.relays.clear();
    for (size_t i = 0; i < nodes_.size(); ++i) {
      for (size_t step = 1; step < nodes_.size() && step <= kReachPeers; ++step) {
        nodes_[i].unproven.insert((i + step) % nodes_.size());
      }
    }
  }

  void listen() {
    agent::ListenForProbesRequest request;
    request.set_nonce(question_.nonce);
    begin_step(&ReachCheck::send);
    for (size_t i = 0; i < nodes_.size(); ++i) {
      ask(i, rpc::kListenForProbes, request,
          [](const agent::ListenForProbesResponse& answer) { return answer.error().empty(); });
    }
    end_call();
  }

 private:
  struct Probed {
    bool silent = false;
    std::set<size_t> unproven;  // the nodes at which no probe of this one has arrived
    std::set<NodeId> relays;    // that this node reaches
  };
  using Step = void (ReachCheck::*)();

  void send() {
    begin_step(&ReachCheck::collect);
    for (size_t i = 0; i < nodes_.size(); ++i) send_from(i);
    end_call();
  }

  void send_from(size_t from) {
    agent::SendProbesRequest request;
    request.set_nonce(question_.nonce);
    request.set_sender(static_cast<uint32_t>(from));
    request.set_timeout_ms(kReachConnectMs);
    const auto add = [&request](const NodeId& node, agent::ProbeKind kind) {
      agent::SendProbesRequest::Target& target = *request.add_targets();
      target.set_node_id(node.str());
      target.add_kinds(kind);
    };
    const bool clear = question_.transport == ReachTransport::kClear;
    const std::vector<size_t> peers(nodes_[from].unproven.begin(), nodes_[from].unproven.end());
    for (const size_t to : peers) {
      add(question_.nodes[to], clear ? agent::DATA_PATH_UDP : agent::TUNNEL_UDP);
    }
    for (const NodeId& relay : question_.relays) add(relay, agent::CONTROL_TCP);
    if (request.targets().empty()) return;
    const auto take = [this, from, peers, clear](const agent::SendProbesResponse& answer) {
      if (std::cmp_not_equal(answer.probes_size(), peers.size() + question_.relays.size())) {
        return false;
      }
      auto probe = answer.probes().begin();
      for (const size_t to : peers) {
        // Only the tunnel crosses NAT.
        if ((probe++)->behind_nat() && !clear) nodes_[from].unproven.erase(to);
      }
      for (const NodeId& relay : question_.relays) {
        if ((probe++)->outcome() == agent::SentProbe::PASSED) nodes_[from].relays.insert(relay);
      }
      return true;
    };
    ask(from, rpc::kSendProbes, request, take);
  }

  void collect() {
    agent::CollectProbesRequest request;
    request.set_nonce(question_.nonce);
    request.set_last(++rounds_ == kReachRounds);
    begin_step(request.last() ? &ReachCheck::finish : &ReachCheck::send);
    for (size_t to = 0; to < nodes_.size(); ++to) {
      ask(to, rpc::kCollectProbes, request, [this, to](const agent::CollectProbesResponse& answer) {
        for (const auto& arrival : answer.arrivals()) {
          if (arrival.sender() < nodes_.size()) nodes_[arrival.sender()].unproven.erase(to);
        }
        return true;
      });
    }
    end_call();
  }

  void finish() {
    Reach reach;
    for (size_t from = 0; from < nodes_.size(); ++from) {
      if (nodes_[from].silent) {
        reach.silent.push_back(question_.nodes[from]);
        continue;
      }
      for (const size_t to : nodes_[from].unproven) {
        const auto is_shared = [&](const NodeId& one) { return nodes_[to].relays.contains(one); };
        if (nodes_[to].silent || std::ranges::any_of(nodes_[from].relays, is_shared)) continue;
        reach.blocked.emplace_back(question_.nodes[from], question_.nodes[to]);
      }
    }
    done_(std::move(reach));
  }

  // `take` returns false if the answer is of no use. A silent node is not asked again.
  template <typename Request, typename Response, typename Take>
  void ask(size_t node, const rpc::Method<Request, Response>& method, const Request& request,
           const Take& take) {
    if (nodes_[node].silent) return;
    ++open_calls_;
    call_(question_.nodes[node], method.name, request.SerializeAsString(),
          [self = shared_from_this(), node, take](const Result<std::string>& bytes) {
            Response answer;
            self->nodes_[node].silent =
                !(bytes.ok() && answer.ParseFromString(*bytes) && take(answer));
            self->end_call();
          });
  }

  // The step counts as a call of its own, because a call may end before the next one starts.
  void begin_step(Step next) {
    next_ = next;
    open_calls_ = 1;
  }
  void end_call() {
    if (--open_calls_ == 0) (this->*next_)();
  }

  ReachQuestion question_;
  const ReachCall call_;
  const std::function<void(Reach)> done_;
  std::vector<Probed> nodes_;  // in the order of question_.nodes
  Step next_ = nullptr;
  size_t open_calls_ = 0;
  int rounds_ = 0;
};

}  // namespace

void probe_reach(ReachQuestion question, ReachCall call, std::function<void(Reach)> done) {
  std::make_shared<ReachCheck>(std::move(question), std::move(call), std::move(done))->listen();
}

}  // namespace shoal::manager

#include "worker/session/stream.h"

#include "base/rpc/status.h"
#include "base/runtime/events.h"
#include "model/relay_limits.h"
#include "worker/session/offer.h"
#include "worker/session/wire.h"

namespace shoal::worker {

Error error_of(const grpc::Status& status) {
  constexpr std::string_view kReason = "last error: ";
  Error error = from_grpc(status);
  const size_t reason = error.message.find(kReason);
  if (reason != std::string::npos) error.message.erase(0, reason + kReason.size());
  return error;
}

void Stream::open(dispatch::WorkerMessage first, std::function<void(Session::Input)> on_input,
                  OnCall on_call) {
  self_ = shared_from_this();
  on_input_ = std::move(on_input);
  on_call_ = std::move(on_call);
  out_ = std::move(first);
  start(in_, out_);
}

void Stream::deliver(Session::Input input) {
  strand_.post([self = self_, input = std::move(input)]() mutable {
    if (self->on_input_) self->on_input_(std::move(input));
  });
}

void Stream::send_heartbeat(bool quiet) {
  heartbeat_due_ = quiet && heartbeat_due_.value_or(true);
  write_due();
}

void Stream::send_description(common::NodeDescription description) {
  description_due_ = std::move(description);
  write_due();
}

void Stream::send_health(dispatch::Health health) {
  health_due_ = std::move(health);
  write_due();
}

void Stream::send_tunnel(common::TunnelSummary tunnel) {
  tunnel_due_ = std::move(tunnel);
  write_due();
}

void Stream::send_reports(dispatch::TaskReports reports) {
  reports_due_.MergeFrom(reports);
  write_due();
}

void Stream::send_services_round(uint64_t round) {
  round_due_ = round;
  write_due();
}

void Stream::send_identities_round(uint64_t round) {
  identities_due_ = round;
  write_due();
}

void Stream::send_network_progress(dispatch::NetworkProgress progress) {
  dispatch::NetworkProgress& due = networks_due_[progress.network_id()];
  due = std::move(progress);
  write_due();
}

void Stream::send_holdings(dispatch::Holdings holdings) {
  holdings_due_ = std::move(holdings);
  write_due();
}

void Stream::send_unknown_tasks(dispatch::UnknownTasks tasks) {
  unknown_due_ = std::move(tasks);
  write_due();
}

void Stream::send_copies(dispatch::CopyReport report) {
  if (copies_due_ && report.unchanged()) {
    copies_due_->set_question(report.question());
  } else {
    copies_due_ = std::move(report);
  }
  write_due();
}

void Stream::send_answer(uint64_t call, Result<std::string> answer) {
  dispatch::CallAnswer& due = answers_due_.emplace_back();
  due.set_id(call);
  if (answer) {
    due.set_chunk(std::move(*answer));
  } else {
    const grpc::Status status = to_grpc(answer.error());
    due.set_error_code(status.error_code());
    due.set_error_details(status.error_details());
    due.set_chunk(answer.error().message.substr(0, manager::kMaxRelayedError));
  }
  write_due();
}

void Stream::take_answer_chunk(dispatch::CallAnswer& out) {
  const dispatch::CallAnswer& answer = answers_due_.front();
  out.set_id(answer.id());
  out.set_error_code(answer.error_code());
  out.set_error_details(answer.error_details());
  out.set_chunk(answer.chunk().substr(answer_sent_, manager::kRelayedChunk));
  answer_sent_ += out.chunk().size();
  out.set_more(answer_sent_ < answer.chunk().size());
  if (out.more()) return;
  answers_due_.pop_front();
  answer_sent_ = 0;
}

void Stream::write_due() {
  const bool due = heartbeat_due_ || description_due_ || health_due_ || tunnel_due_ ||
                   reports_due_.reports_size() > 0 || round_due_ != 0 || identities_due_ != 0 ||
                   holdings_due_ || unknown_due_ || copies_due_ || !networks_due_.empty() ||
                   !answers_due_.empty();
  if (!holds_ || writing_ || !due) return;
  writing_ = true;
  out_.Clear();
  if (description_due_) {
    *out_.mutable_description() = *std::exchange(description_due_, std::nullopt);
  } else if (identities_due_ != 0) {
    out_.mutable_identities()->set_round(std::exchange(identities_due_, 0));
  } else if (reports_due_.reports_size() > 0) {
    out_.mutable_tasks()->Swap(&reports_due_);
  } else if (holdings_due_) {
    *out_.mutable_holdings() = *std::exchange(holdings_due_, std::nullopt);
  } else if (unknown_due_) {
    *out_.mutable_unknown_tasks() = *std::exchange(unknown_due_, std::nullopt);
  } else if (round_due_ != 0) {
    out_.mutable_services()->set_round(std::exchange(round_due_, 0));
  } else if (!networks_due_.empty()) {
    *out_.mutable_network() = std::move(networks_due_.extract(networks_due_.begin()).mapped());
  } else if (health_due_) {
    *out_.mutable_health() = *std::exchange(health_due_, std::nullopt);
  } else if (heartbeat_due_) {
    out_.mutable_heartbeat()->set_quiet(*std::exchange(heartbeat_due_, std::nullopt));
  } else if (tunnel_due_) {
    *out_.mutable_tunnel() = *std::exchange(tunnel_due_, std::nullopt);
  } else if (copies_due_) {
    *out_.mutable_copy_report() = *std::exchange(copies_due_, std::nullopt);
  } else {
    take_answer_chunk(*out_.mutable_answer());
  }
  start_write(out_);
}

void Stream::end_writing() {
  if (!holds_) return;
  holds_ = false;
  stop_writing();
}

void Stream::close() {
  on_input_ = nullptr;
  on_call_ = nullptr;
  on_copy_question_ = nullptr;
  cancel();
  end_writing();
}

void Stream::on_read(bool ok) {
  if (!ok) {
    strand_.post([self = self_] { self->end_writing(); });
    return;
  }
  const auto decode = [this]() -> Result<std::optional<Session::Input>> {
    if (!in_.assignments().complete()) return from_wire(in_);
    std::vector<size_t> kept = SHOAL_TRY(add_confirmed_parts(std::exchange(offer_, {}), in_));
    Assignments complete = SHOAL_TRY(from_wire(in_.assignments()));
    complete.kept_groups = std::move(kept);
    return std::optional<Session::Input>(std::move(complete));
  };
  Result<std::optional<Session::Input>> input = decode();
  if (!input) {
    deliver(Session::Closed{input.error().wrap("invalid message from the manager"), {}});
    cancel();
    return;
  }
  if (in_.registered().has_generation()) {
    strand_.post(
        [self = self_, named = in_.registered().generation()] { self->generation_ = named; });
  }
  if (in_.has_registered()) {
    strand_.post([self = self_, node = certified_peer()] { self->manager_ = node; });
  }
  if (*input) deliver(std::move(**input));
  if (in_.has_call()) {
    strand_.post([self = self_, call = std::move(*in_.mutable_call())] {
      if (self->on_call_) self->on_call_(call);
    });
  } else if (in_.message_case() == dispatch::ManagerMessage::kCopyQuestion) {
    strand_.post([self = self_, question = in_.copy_question()] {
      if (self->on_copy_question_) self->on_copy_question_(question);
    });
  } else if (in_.has_node_event()) {
    const dispatch::NodeEvent& event = in_.node_event();
    events::emit("node", event.action(), event.node_id(),
                 {event.attributes().begin(), event.attributes().end()}, events::Scope::kSwarm);
  } else if (in_.has_service_event()) {
    const dispatch::ServiceEvent& event = in_.service_event();
    events::emit("service", event.action(), event.service_id(),
                 {event.attributes().begin(), event.attributes().end()}, events::Scope::kSwarm);
  }
  in_.Clear();
  start_read(in_);
}

void Stream::on_written(bool ok) {
  if (!ok) return;  // the read side ends too and tells
  strand_.post([self = self_] {
    self->writing_ = false;
    self->write_due();
  });
}

void Stream::on_done(const grpc::Status& status, std::optional<HostPort> leader, NodeId manager) {
  const Error error =
      status.ok() ? unavailable("the manager closed the session") : error_of(status);
  Session::Closed closed{error, leader};
  closed.quorum_lost = status.error_details() == kQuorumLostDetails;
  closed.manager = std::move(manager);
  deliver(std::move(closed));
  self_.reset();
}

}  // namespace shoal::worker

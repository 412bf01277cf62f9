#include "tests/sim/cluster/fakes/move_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "manager/control/left_copies.h"
#include "proto/agent_storage.pb.h"

namespace shoal::cluster_sim {
namespace {

// These two are those of proto/agent_storage.proto.
constexpr Duration kStorageAnswerTime = 2s;
constexpr Duration kStoragePeerWait = 60s;
// A stream whose path stays broken ends after this time.
constexpr Duration kTransferSilence = 30s;
constexpr Duration kTransferTick = 100ms;
constexpr uint64_t kBytesPerTick = 1U << 20;
constexpr uint64_t kBytesOfAVolume = 10 * kBytesPerTick;
constexpr Duration kVolumeLatency = 1ms;

}  // namespace

// Both ends of the stream between the nodes.
struct FakeMoveService::Transfer {
  std::shared_ptr<Process> sender;
  std::shared_ptr<Process> receiver;
  std::vector<VolumeFiles> files;
  Instant heard;
  uint64_t bytes = 0;
  bool verified = false;
  bool closed = false;
};

struct FakeMoveService::Operation {
  rpc::MethodId method = rpc::MethodId::kDiscardStorage;
  agent::StorageStep step;
  Instant began;
  std::shared_ptr<Transfer> transfer;
  std::optional<Status> result;
  std::vector<CallPtr> calls;  // These wait for the result.
  bool forgotten = false;      // The next call begins the step again.

  manager::OutdatedMark mark(WallTime now) const {
    const WallTime at = step.left_at() != 0 ? WallTime{step.left_at()} : now;
    return {NodeId(step.peer_id()), step.peer_name(), step.move_id(), at};
  }
  void answer(rpc::Call& call) {
    forgotten = result.has_value() && method >= rpc::MethodId::kMarkStorage;
    auto& progress = rpc::response_of<agent::StorageProgress>(call);
    progress.set_pending(!result.has_value());
    if (transfer) progress.set_bytes(transfer->bytes);
    call.done(result.value_or(ok_status()));
  }
};

FakeMoveService::FakeMoveService(Containerd& containerd, Device& disk, Network& network,
                                 Process& process)
    : containerd_(containerd),
      volumes_(containerd.volumes),
      disk_(disk),
      network_(network),
      process_(process),
      world_(process.world()) {
  network_.host(process.host()).moves = this;
}

FakeMoveService::~FakeMoveService() { network_.host(process_.host()).moves = nullptr; }

void FakeMoveService::later(Duration delay, Job job) {
  world_.after(
      delay, [process = process_.shared_from_this(), job = std::move(job)] { process->post(job); });
}

void FakeMoveService::handle(std::shared_ptr<rpc::Call> call) {
  using enum rpc::MethodId;
  if (call->method == kExamineStorage) return examine(call);
  if (call->method < kSendStorage || call->method > kDiscardStorage) {
    return call->done(unimplemented("the simulator has no such call"));
  }
  const auto& step = rpc::request_of<agent::StorageStep>(*call);
  const std::pair<uint64_t, uint64_t> fence(step.fence().generation(), step.fence().index());
  auto& highest = volumes_.fences[network_.host(process_.host()).certificate.node];
  if (fence < highest) return call->done(unavailable("a later call has arrived"));
  highest = fence;
  OperationPtr& current = operations_[step.move_id()];
  if (!current || current->method != call->method || current->forgotten) {
    if (current) finish(*current, unavailable("another call has canceled the step"));
    current = std::make_shared<Operation>();
    current->method = call->method;
    current->step = step;
    current->began = world_.now();
    begin(current);
  }
  if (current->result) return current->answer(*call);
  current->calls.push_back(call);
  later(kStorageAnswerTime, [operation = current, call] {
    if (std::erase(operation->calls, call) != 0) operation->answer(*call);
  });
}

void FakeMoveService::finish(Operation& operation, const Status& result) {
  if (operation.result) return;
  operation.result = result;
  if (operation.transfer) operation.transfer->closed = true;
  for (const CallPtr& call : std::exchange(operation.calls, {})) operation.answer(*call);
}

void FakeMoveService::examine(const CallPtr& call) {
  const auto answered = std::make_shared<bool>(false);
  later(kStorageAnswerTime, [call, answered] {
    if (std::exchange(*answered, true)) return;
    rpc::response_of<agent::StorageFindings>(*call).set_pending(true);
    call->done(ok_status());
  });
  disk_.submit(process_, kVolumeLatency, [this, call, answered] {
    if (std::exchange(*answered, true)) return;
    const auto& request = rpc::request_of<agent::ExamineStorageRequest>(*call);
    auto& findings = rpc::response_of<agent::StorageFindings>(*call);
    for (const std::string& name : request.names()) describe(name, *findings.add_reports());
    for (const auto& image : request.images()) {
      if (containerd_.absent || containerd_.missing_images.contains(image.reference())) {
        findings.add_obstacles("cannot fetch the image " + image.reference());
      }
    }
    call->done(ok_status());
  });
}

void FakeMoveService::describe(const std::string& name, agent::StorageReport& report) const {
  report.set_free_bytes(disk_.full() ? 0 : 100 * kBytesOfAVolume);
  report.set_free_inodes(1000);
  for (const Container* user : containerd_.users_of(name, true)) {
    agent::StorageReport::Writer& writer = *report.add_writers();
    writer.set_container(user->record.container.spec().name());
    writer.set_service(user->service);
  }
  const auto found = volumes_.copies.find(name);
  if (found == volumes_.copies.end()) return;
  const HostVolumes::Copy& copy = found->second;
  report.set_exists(true);
  report.set_has_files(copy.has_files());
  report.set_bytes(copy.has_files() ? kBytesOfAVolume : 0);
  report.set_inodes(1);
  report.set_identity(process_.name() + name);
  report.set_fingerprint(std::to_string(copy.files->written.value_or(Instant()).nanoseconds));
  report.set_outdated(copy.mark.has_value());
  report.set_diverged(copy.mark && copy.mark->move.starts_with(manager::control::kLeftMarkPrefix));
}

Status FakeMoveService::check_unused(const std::string& name) const {
  if (containerd_.users_of(name, true).empty()) return ok_status();
  return conflict("a container writes to " + name);
}

void FakeMoveService::begin(const OperationPtr& operation) {
  using enum rpc::MethodId;
  world_.trace(process_.name(), rpc::info(operation->method).name);
  containerd_.observer.moving();
  if (operation->method == kSendStorage) return connect(operation);
  if (operation->method == kReceiveStorage) return accept(operation);
  write_in_turn(operation, writes_of(*operation), [operation] { finish(*operation, ok_status()); });
}

void FakeMoveService::write_in_turn(const OperationPtr& operation, std::vector<Write> writes,
                                    const Job& done) {
  if (writes.empty()) return done();
  disk_.submit(process_, kVolumeLatency,
               [this, operation, writes = std::move(writes), done]() mutable {
                 if (operation->result) return;
                 if (const Status written = writes.front()(); !written) {
                   // The leader would repeat the call after the error of a full disk.
                   return finish(*operation, conflict(written.error().message));
                 }
                 containerd_.observer.moving();
                 writes.erase(writes.begin());
                 write_in_turn(operation, std::move(writes), done);
               });
}

// The writes refer to the operation, which write_in_turn() keeps.
std::vector<FakeMoveService::Write> FakeMoveService::writes_of(const Operation& operation) {
  using enum rpc::MethodId;
  std::vector<Write> writes;
  for (int index = 0; index < operation.step.items_size(); ++index) {
    const agent::StorageStep::Item& item = operation.step.items(index);
    if (operation.method == kInstallStorage) add_installation(operation, index, writes);
    const bool marks = operation.method == kMarkStorage;
    if (item.read_only() || (!marks && operation.method != kUnmarkStorage)) continue;
    writes.emplace_back([this, &operation, &item, marks]() -> Status {
      // A slot that has left an empty place has no older data there.
      if (operation.step.left_at() != 0 && volumes_.find(item.name()) == nullptr) {
        return ok_status();
      }
      std::optional<manager::OutdatedMark>& mark = volumes_.copies[item.name()].mark;
      const bool is_own = mark && mark->move == operation.step.move_id();
      if (marks ? mark.has_value() : !is_own) return ok_status();
      SHOAL_TRY(disk_.check_room());
      mark.reset();
      if (marks) mark = operation.mark(world_.wall());
      return ok_status();
    });
  }
  if (operation.method == kUnmarkStorage || operation.method == kDiscardStorage) {
    writes.emplace_back([this, &operation] {
      discard(operation);
      return ok_status();
    });
  }
  return writes;
}

void FakeMoveService::add_installation(const Operation& operation, int index,
                                       std::vector<Write>& writes) {
  const agent::StorageStep::Item& item = operation.step.items(index);
  const auto found = volumes_.staged.find(item.name());
  const bool is_own =
      found != volumes_.staged.end() && found->second.move == operation.step.move_id();
  const FilesPtr files = is_own ? found->second.verified : nullptr;
  if (files && volumes_.copies[item.name()].files == files) return;
  writes.emplace_back([this, &item, files]() -> Status {
    if (!files) return not_found("the copy is incomplete or has been removed");
    SHOAL_TRY(check_unused(item.name()));
    if (volumes_.find(item.name()) != nullptr && !item.replace()) {
      return conflict("other files are there");
    }
    SHOAL_TRY(disk_.check_room());
    volumes_.set_aside(item.name(), world_.wall());
    return ok_status();
  });
  writes.emplace_back([this, &operation, &item]() -> Status {
    SHOAL_TRY(disk_.check_room());
    std::optional<manager::OutdatedMark>& mark = volumes_.copies[item.name()].mark;
    mark.reset();
    if (!item.read_only()) mark = operation.mark(world_.wall());
    return ok_status();
  });
  writes.emplace_back([this, &item, files]() -> Status {
    if (volumes_.find(item.name()) != nullptr) return conflict("the directory is not empty");
    volumes_.copies[item.name()].files = files;
    return ok_status();
  });
}

void FakeMoveService::discard(const Operation& operation) {
  std::erase_if(volumes_.staged, [&operation](const auto& each) {
    return each.second.move == operation.step.move_id();
  });
}

bool FakeMoveService::reaches(HostIndex peer) const {
  const auto linked = [this](HostIndex one, HostIndex other) {
    return network_.passes(one, other, kClusterPort) && network_.passes(other, one, kClusterPort);
  };
  if (linked(process_.host(), peer)) return true;
  for (HostIndex relay = 0; relay < network_.size(); ++relay) {
    const bool manages = network_.host(relay).manager != nullptr;
    if (manages && linked(process_.host(), relay) && linked(relay, peer)) return true;
  }
  return false;
}

Result<std::vector<VolumeFiles>> FakeMoveService::read_originals(const Operation& operation) const {
  std::vector<VolumeFiles> all;
  for (const agent::StorageStep::Item& item : operation.step.items()) {
    const HostVolumes::Copy& copy = volumes_.copies[item.name()];
    all.push_back(*copy.files);
    if (item.read_only()) continue;
    SHOAL_TRY(check_unused(item.name()));
    if (copy.mark) return conflict(item.name() + " is outdated");
  }
  return all;
}

void FakeMoveService::connect(const OperationPtr& operation) {
  if (operation->result) return;
  const HostIndex host = network_.host_of(NodeId(operation->step.peer_id())).value_or(0);
  FakeMoveService* const peer = network_.host(host).moves;
  OperationPtr other;
  if (peer != nullptr && reaches(host) && peer->operations_.contains(operation->step.move_id())) {
    other = peer->operations_.at(operation->step.move_id());
  }
  if (!other || other->method != rpc::MethodId::kReceiveStorage || other->transfer ||
      other->result) {
    if (world_.now() - operation->began < kStoragePeerWait) {
      return later(kTransferTick, [this, operation] { connect(operation); });
    }
    return finish(*operation, conflict("the other node does not receive the copy"));
  }
  const auto transfer = std::make_shared<Transfer>();
  transfer->sender = process_.shared_from_this();
  transfer->receiver = peer->process_.shared_from_this();
  transfer->heard = world_.now();
  operation->transfer = other->transfer = transfer;
  const Result<std::vector<VolumeFiles>> files = read_originals(*operation);
  if (!files) return finish(*operation, files.error());
  transfer->files = *files;
  send(operation);
}

void FakeMoveService::send(const OperationPtr& operation) {
  if (operation->result) return;
  Transfer& transfer = *operation->transfer;
  const bool passes = transfer.receiver->alive() && reaches(transfer.receiver->host());
  if (passes && transfer.verified) {
    const Result<std::vector<VolumeFiles>> files = read_originals(*operation);
    if (!files) return finish(*operation, files.error());
    const bool same = std::ranges::equal(*files, transfer.files, {}, &VolumeFiles::written,
                                         &VolumeFiles::written);
    return finish(*operation, same ? ok_status() : Status(conflict("the original has changed")));
  }
  if ((transfer.closed && !transfer.verified) || !transfer.receiver->alive() ||
      world_.now() - transfer.heard > kTransferSilence) {
    return finish(*operation, data_loss("the stream has ended"));
  }
  if (passes) transfer.heard = world_.now();
  if (passes && !disk_.hung() && transfer.bytes < kBytesOfAVolume) transfer.bytes += kBytesPerTick;
  later(kTransferTick, [this, operation] { send(operation); });
}

void FakeMoveService::accept(const OperationPtr& operation) {
  if (operation->result) return;
  if (!operation->transfer) {
    if (world_.now() - operation->began < kStoragePeerWait) {
      return later(kTransferTick, [this, operation] { accept(operation); });
    }
    return finish(*operation, conflict("the other node does not send the copy"));
  }
  const Write stage = [this, operation]() -> Status {
    SHOAL_TRY(disk_.check_room());
    for (const agent::StorageStep::Item& item : operation->step.items()) {
      volumes_.staged[item.name()] = {operation->step.move_id()};
    }
    return ok_status();
  };
  write_in_turn(operation, {stage}, [this, operation] { receive(operation); });
}

void FakeMoveService::receive(const OperationPtr& operation) {
  if (operation->result) return;
  const Transfer& transfer = *operation->transfer;
  if (transfer.bytes < kBytesOfAVolume) {
    if (!transfer.closed && transfer.sender->alive()) {
      return later(kTransferTick, [this, operation] { receive(operation); });
    }
    discard(*operation);
    return finish(*operation, data_loss("the stream has ended"));
  }
  const Write verify = [this, operation]() -> Status {
    SHOAL_TRY(disk_.check_room());
    auto files = operation->transfer->files.begin();
    for (const agent::StorageStep::Item& item : operation->step.items()) {
      volumes_.staged[item.name()] = {operation->step.move_id(),
                                      std::make_shared<VolumeFiles>(*files++)};
    }
    return ok_status();
  };
  write_in_turn(operation, {verify}, [operation] {
    operation->transfer->verified = true;
    finish(*operation, ok_status());
  });
}

}  // namespace shoal::cluster_sim

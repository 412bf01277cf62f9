#include "worker/supply/supply_service.h"

#include <future>

#include "base/runtime/crew.h"
#include "model/security/credentials.h"
#include "proto/image_supply.grpc.pb.h"
#include "worker/supply/image_offers.h"
#include "worker/supply/supply_rules.h"

namespace shoal::worker {
namespace {

constexpr size_t kReadThreads = 8;
// Lookups have threads of their own, so that they do not wait for transfers.
constexpr size_t kLookupThreads = 4;
// A node fetches 16 images at a time, and its keeper asks too.
constexpr size_t kMaxCallsPerNode = 32;
constexpr size_t kMaxSupplyRequestBytes = 256U << 10;
// A caller that stops reading occupies a thread until its deadline.
constexpr std::chrono::seconds kMaxSupplyDeadline{60};

class SupplyReactor final : public grpc::ServerUnaryReactor {
 public:
  // Returns when the answer has been sent or the call has ended. The reactor is gone by then.
  void finish_and_wait(const grpc::Status& status) {
    const std::future<void> done = done_.get_future();
    Finish(status);
    done.wait();
  }

 private:
  void OnDone() override {
    done_.set_value();
    delete this;
  }

  std::promise<void> done_;
};

class SupplyService final : public supply::ImageSupply::CallbackService {
 public:
  SupplyService(ImageSupply& supply, AdmitToImages admit)
      : supply_(supply), admit_(std::move(admit)), offers_(supply.images()) {}

  grpc::ServerUnaryReactor* FindImages(grpc::CallbackServerContext* context,
                                       const supply::FindImagesRequest* request,
                                       supply::FindImagesResponse* response) override {
    return queue(lookups_, *context, *request, [=, this](const manager::Caller& caller) -> Status {
      SHOAL_TRY(check_key_count(request->keys_size()));
      SHOAL_TRY(admit_(caller, {request->keys().begin(), request->keys().end()}));
      *response = SHOAL_TRY(offers_.find(*request));
      return ok_status();
    });
  }

  grpc::ServerUnaryReactor* ReadLayer(grpc::CallbackServerContext* context,
                                      const supply::ReadLayerRequest* request,
                                      supply::ReadLayerResponse* response) override {
    return queue(reads_, *context, *request, [=, this](const manager::Caller& caller) -> Status {
      SHOAL_TRY(admit_(caller, {request->key()}));
      *response = SHOAL_TRY(offers_.read(*request));
      return ok_status();
    });
  }

  grpc::ServerUnaryReactor* FilterNeeded(grpc::CallbackServerContext* context,
                                         const supply::FilterNeededRequest* request,
                                         supply::FilterNeededResponse* response) override {
    return queue(lookups_, *context, *request, [=, this](const manager::Caller& caller) -> Status {
      SHOAL_TRY(check_key_count(request->keys_size()));
      SHOAL_TRY(admit_(caller, {}));
      const auto needed = SHOAL_TRY(supply_.ports().needed(true));
      for (const std::string& key : request->keys()) {
        if (const auto* need = needed->find(key))
          (*response->mutable_services())[key] = need->service;
      }
      return ok_status();
    });
  }

 private:
  static Status check_key_count(int count) {
    if (static_cast<size_t>(count) <= kMaxSupplyKeys) return ok_status();
    return invalid_argument("a request may name at most " + std::to_string(kMaxSupplyKeys) +
                            " images");
  }

  Status enter(const manager::Caller& caller, const grpc::CallbackServerContext& context,
               const google::protobuf::Message& request) {
    SHOAL_TRY(manager::authorize(caller, manager::Method::kDispatch));
    if (context.deadline() > std::chrono::system_clock::now() + kMaxSupplyDeadline) {
      return invalid_argument("the request needs a deadline of at most 60 seconds");
    }
    if (request.ByteSizeLong() > kMaxSupplyRequestBytes) {
      return invalid_argument("the request exceeds 256 KiB");
    }
    const std::lock_guard lock(mutex_);
    size_t& calls = calls_[caller.node];
    if (calls == kMaxCallsPerNode) {
      return resource_exhausted("this node has too many requests for images in progress");
    }
    ++calls;
    return ok_status();
  }

  void leave(const NodeId& node) {
    const std::lock_guard lock(mutex_);
    if (--calls_[node] == 0) calls_.erase(node);
  }

  grpc::ServerUnaryReactor* queue(Crew& threads, grpc::CallbackServerContext& context,
                                  const google::protobuf::Message& request,
                                  std::function<Status(const manager::Caller&)> serve) {
    auto* const reactor = new SupplyReactor;
    const manager::Caller caller = manager::caller_of(context);
    if (const Status entered = enter(caller, context, request); !entered) {
      reactor->Finish(to_grpc(entered.error()));
      return reactor;
    }
    // The threads stop only in the destructor, when no call can arrive.
    threads.post([this, &context, reactor, caller, serve = std::move(serve)] {
      const Status status =
          context.IsCancelled() ? unavailable("the call was cancelled") : serve(caller);
      reactor->finish_and_wait(status ? grpc::Status::OK : to_grpc(status.error()));
      leave(caller.node);
    });
    return reactor;
  }

  ImageSupply& supply_;
  const AdmitToImages admit_;
  ImageOffers offers_;
  std::mutex mutex_;  // guards calls_
  std::map<NodeId, size_t> calls_;
  Crew reads_{kReadThreads};
  Crew lookups_{kLookupThreads};
};

}  // namespace

std::shared_ptr<grpc::Service> make_supply_service(ImageSupply& supply, AdmitToImages admit) {
  return std::make_shared<SupplyService>(supply, std::move(admit));
}

}  // namespace shoal::worker

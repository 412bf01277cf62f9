#include "worker/supply/image_source.h"

#include <condition_variable>
#include <mutex>

#include "model/security/credentials.h"
#include "proto/image_supply.grpc.pb.h"

namespace shoal::worker {
namespace {

class GrpcImageSource final : public ImageSource {
 public:
  GrpcImageSource(const ManagerAddress& manager, manager::IdentityFiles identity,
                  std::stop_token stop)
      : ImageSource(manager.id, manager.name),
        address_(manager.address.str()),
        identity_(std::move(identity)),
        stop_(std::move(stop)) {}

  Result<supply::FindImagesResponse> find(const supply::FindImagesRequest& request,
                                          Duration timeout) override {
    return call(&Stub::FindImages, request, timeout);
  }
  Result<supply::ReadLayerResponse> read(const supply::ReadLayerRequest& request,
                                         Duration timeout) override {
    return call(&Stub::ReadLayer, request, timeout);
  }
  Result<supply::FilterNeededResponse> filter_needed(const supply::FilterNeededRequest& request,
                                                     Duration timeout) override {
    return call(&Stub::FilterNeeded, request, timeout);
  }

 private:
  using Stub = supply::ImageSupply::Stub;

  template <typename Request, typename Response>
  Result<Response> call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&,
                                                     Response*),
                        const Request& request, Duration timeout) {
    std::unique_lock lock(mutex_);
    if (!stub_) stub_ = std::make_shared<Stub>(manager::manager_channel(identity_, address_));
    const std::shared_ptr<Stub> stub = stub_;
    lock.unlock();
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + timeout);
    const std::stop_callback cancel(stop_, [&context] { context.TryCancel(); });
    Response response;
    const grpc::Status status = ((*stub).*method)(&context, request, &response);
    if (status.ok()) return response;
    if (status.error_details().starts_with(kOurStatus)) return from_grpc(status);
    // A connection that was cut can stay open for minutes, so the next call makes a new one.
    lock.lock();
    stub_.reset();
    lock.unlock();
    switch (status.error_code()) {
      case grpc::StatusCode::DEADLINE_EXCEEDED:
        return deadline_exceeded("it did not answer in time");
      case grpc::StatusCode::RESOURCE_EXHAUSTED:
        return from_grpc(status);
      default:
        return unavailable("it is unreachable at " + address_);
    }
  }

  const std::string address_;
  const manager::IdentityFiles identity_;
  const std::stop_token stop_;
  std::mutex mutex_;  // guards stub_
  std::shared_ptr<Stub> stub_;
};

}  // namespace

std::shared_ptr<ImageSource> connect_image_source(const ManagerAddress& manager,
                                                  const manager::IdentityFiles& identity,
                                                  std::stop_token stop) {
  return std::make_shared<GrpcImageSource>(manager, identity, std::move(stop));
}

bool sleep_unless_stopped(Duration duration, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, duration, [] { return false; });
  return !stop.stop_requested();
}

}  // namespace shoal::worker

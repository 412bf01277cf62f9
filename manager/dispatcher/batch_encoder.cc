#include "manager/dispatcher/batch_encoder.h"

#include "manager/dispatcher/wire.h"

namespace shoal::manager {
namespace {

// gRPC only reads the bytes.
grpc::Slice borrow_part(const PartPtr& part) {
  return {const_cast<char*>(part->bytes.data()), part->bytes.size(),
          [](void* owner) { delete static_cast<PartPtr*>(owner); }, new PartPtr(part)};
}

}  // namespace

std::vector<grpc::ByteBuffer> BatchEncoder::encode(const Dispatcher::Send& send,
                                                   const Cluster* cluster) {
  std::vector<grpc::ByteBuffer> batch;
  batch.reserve(send.messages.size());
  auto parts = send.parts.messages.begin();
  for (const Told& told : send.messages) {
    std::vector<grpc::Slice> slices(1);
    dispatch::ManagerMessage message = wire::to_wire(told.message);
    if (cluster != nullptr && message.has_registered()) {
      message.mutable_registered()->set_generation(cluster->generation);
    }
    if (message.has_assignments() && parts != send.parts.messages.end()) {
      if (dispatch::Assignments& first = *message.mutable_assignments(); first.complete()) {
        first.set_uses_offer(true);
        for (const uint32_t position : send.parts.outdated) first.add_outdated_parts(position);
      }
      for (const PartPtr& part : *parts++) slices.push_back(borrow_part(part));
    }
    slices.front() = grpc::Slice(message.SerializeAsString());
    if (told.shared) {
      const auto [it, fresh] = encoded_.try_emplace(told.shared);
      if (fresh) it->second = grpc::Slice(wire::to_wire(*told.shared).SerializeAsString());
      slices.push_back(it->second);
    }
    batch.emplace_back(slices.data(), slices.size());
  }
  return batch;
}

void BatchEncoder::prune() {
  std::erase_if(encoded_, [](const auto& entry) { return entry.first.use_count() == 1; });
}

}  // namespace shoal::manager

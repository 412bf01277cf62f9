// BatchEncoder turns the dispatcher's batches into bytes, and shares the bytes that several
// sessions receive. Protobuf reads concatenated messages as one message with the lists of all.
//
// Thread rule: it has one owner. Any thread may release the buffers.
#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <map>
#include <vector>

#include "manager/dispatcher/dispatcher.h"

namespace shoal::manager {

class BatchEncoder {
 public:
  // `cluster` may be null.
  std::vector<grpc::ByteBuffer> encode(const Dispatcher::Send& send, const Cluster* cluster);
  // Drops the bytes of the shared messages that the dispatcher no longer holds.
  void prune();

 private:
  std::map<SharedNews, grpc::Slice> encoded_;
};

}  // namespace shoal::manager

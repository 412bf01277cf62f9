#include "proto/rpc/call.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>

namespace shoal::rpc {

Deadline bounded(Deadline asked) {
  const auto now = std::chrono::system_clock::now();
  return asked > now + kMostCallDeadline ? now + kDefaultCallDeadline : asked;
}

const google::protobuf::MethodDescriptor* descriptor_of(MethodId id) {
  std::string name(info(id).name + 1);
  std::replace(name.begin(), name.end(), '/', '.');
  return google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
}

}  // namespace shoal::rpc

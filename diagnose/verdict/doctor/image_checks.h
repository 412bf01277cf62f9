// Finds the services whose running tasks have different images on one platform. It does no IO.
//
// Nodes resolve a tag that is not pinned by themselves, so two releases can serve under one name.
// The managers know only the names, and each node reports the image IDs of its tasks.
#pragma once

#include <span>
#include <string>

#include "diagnose/verdict/doctor/report.h"
#include "proto/agent_host.pb.h"
#include "proto/control.pb.h"

namespace shoal::diagnose::doctor {

struct ServiceListing {
  control::ListServicesResponse services;
  control::ListTasksResponse tasks;
};

struct NodeImages {
  std::string platform;  // such as "linux/x86_64"
  google::protobuf::RepeatedPtrField<agent::TaskImage> images;
};

// A task that no node in `nodes` reports is not compared.
Findings judge_images(const ServiceListing& listing, std::span<const NodeImages> nodes);

}  // namespace shoal::diagnose::doctor

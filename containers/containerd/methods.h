// containerd's methods that the container engine calls, with their messages
// (proto/containerd.proto).
#pragma once

#include "proto/containerd.pb.h"

namespace shoal::worker {

template <typename Request, typename Response>
struct ContainerdMethod {
  const char* name;
};

template <typename Request, typename Response = containerd::Nothing>
using Method = ContainerdMethod<Request, Response>;

// A call that answers with any number of messages.
template <typename Request, typename Response>
struct StreamMethod {
  const char* name;
};

// Containers/List would put all records into one message, and containerd sends none above 16 MiB.
inline constexpr StreamMethod<containerd::ListContainersRequest, containerd::ListContainerMessage>
    kListContainers{"/containerd.services.containers.v1.Containers/ListStream"};
inline constexpr Method<containerd::CreateContainerRequest, containerd::CreateContainerResponse>
    kCreateContainer{"/containerd.services.containers.v1.Containers/Create"};
inline constexpr Method<containerd::UpdateContainerRequest, containerd::UpdateContainerResponse>
    kUpdateContainer{"/containerd.services.containers.v1.Containers/Update"};
inline constexpr Method<containerd::DeleteContainerRequest> kDeleteContainer{
    "/containerd.services.containers.v1.Containers/Delete"};

inline constexpr Method<containerd::CreateTaskRequest, containerd::CreateTaskResponse> kCreateTask{
    "/containerd.services.tasks.v1.Tasks/Create"};
inline constexpr Method<containerd::StartRequest, containerd::StartResponse> kStartTask{
    "/containerd.services.tasks.v1.Tasks/Start"};
inline constexpr Method<containerd::DeleteTaskRequest, containerd::DeleteResponse> kDeleteTask{
    "/containerd.services.tasks.v1.Tasks/Delete"};
inline constexpr Method<containerd::DeleteProcessRequest, containerd::DeleteResponse>
    kDeleteProcess{"/containerd.services.tasks.v1.Tasks/DeleteProcess"};
inline constexpr Method<containerd::GetTaskRequest, containerd::GetTaskResponse> kGetTask{
    "/containerd.services.tasks.v1.Tasks/Get"};
inline constexpr Method<containerd::ListTasksRequest, containerd::ListTasksResponse> kListTasks{
    "/containerd.services.tasks.v1.Tasks/List"};
inline constexpr Method<containerd::KillRequest> kKillTask{
    "/containerd.services.tasks.v1.Tasks/Kill"};
inline constexpr Method<containerd::ExecProcessRequest> kExecProcess{
    "/containerd.services.tasks.v1.Tasks/Exec"};
inline constexpr Method<containerd::ResizePtyRequest> kResizePty{
    "/containerd.services.tasks.v1.Tasks/ResizePty"};
inline constexpr Method<containerd::CloseIoRequest> kCloseIo{
    "/containerd.services.tasks.v1.Tasks/CloseIO"};
inline constexpr Method<containerd::WaitRequest, containerd::WaitResponse> kWaitTask{
    "/containerd.services.tasks.v1.Tasks/Wait"};
inline constexpr Method<containerd::TaskRequest> kPauseTask{
    "/containerd.services.tasks.v1.Tasks/Pause"};
inline constexpr Method<containerd::TaskRequest> kResumeTask{
    "/containerd.services.tasks.v1.Tasks/Resume"};
inline constexpr Method<containerd::TaskRequest, containerd::ListPidsResponse> kListPids{
    "/containerd.services.tasks.v1.Tasks/ListPids"};
inline constexpr Method<containerd::UpdateTaskRequest> kUpdateTask{
    "/containerd.services.tasks.v1.Tasks/Update"};
inline constexpr Method<containerd::TaskMetricsRequest, containerd::TaskMetricsResponse>
    kTaskMetrics{"/containerd.services.tasks.v1.Tasks/Metrics"};

inline constexpr StreamMethod<containerd::SubscribeRequest, containerd::Envelope> kSubscribe{
    "/containerd.services.events.v1.Events/Subscribe"};

inline constexpr Method<containerd::ListImagesRequest, containerd::ListImagesResponse> kListImages{
    "/containerd.services.images.v1.Images/List"};
inline constexpr Method<containerd::CreateImageRequest, containerd::CreateImageResponse>
    kCreateImage{"/containerd.services.images.v1.Images/Create"};
inline constexpr Method<containerd::UpdateImageRequest, containerd::UpdateImageResponse>
    kUpdateImage{"/containerd.services.images.v1.Images/Update"};
inline constexpr Method<containerd::DeleteImageRequest> kDeleteImage{
    "/containerd.services.images.v1.Images/Delete"};

inline constexpr char kReadContent[] = "/containerd.services.content.v1.Content/Read";
inline constexpr char kWriteContent[] = "/containerd.services.content.v1.Content/Write";
inline constexpr Method<containerd::AbortRequest> kAbortContent{
    "/containerd.services.content.v1.Content/Abort"};

inline constexpr Method<containerd::PrepareSnapshotRequest, containerd::PrepareSnapshotResponse>
    kPrepareSnapshot{"/containerd.services.snapshots.v1.Snapshots/Prepare"};
inline constexpr StreamMethod<containerd::WalkSnapshotsRequest, containerd::WalkSnapshotsResponse>
    kWalkSnapshots{"/containerd.services.snapshots.v1.Snapshots/List"};
inline constexpr Method<containerd::MountsRequest, containerd::MountsResponse> kSnapshotMounts{
    "/containerd.services.snapshots.v1.Snapshots/Mounts"};
inline constexpr Method<containerd::RemoveSnapshotRequest> kRemoveSnapshot{
    "/containerd.services.snapshots.v1.Snapshots/Remove"};
inline constexpr Method<containerd::CommitSnapshotRequest> kCommitSnapshot{
    "/containerd.services.snapshots.v1.Snapshots/Commit"};
inline constexpr Method<containerd::StatSnapshotRequest, containerd::StatSnapshotResponse>
    kStatSnapshot{"/containerd.services.snapshots.v1.Snapshots/Stat"};
inline constexpr Method<containerd::StatSnapshotRequest, containerd::SnapshotUsageResponse>
    kSnapshotUsage{"/containerd.services.snapshots.v1.Snapshots/Usage"};

inline constexpr Method<containerd::ApplyRequest, containerd::ApplyResponse> kApplyDiff{
    "/containerd.services.diff.v1.Diff/Apply"};

inline constexpr Method<containerd::CreateLeaseRequest, containerd::CreateLeaseResponse>
    kCreateLease{"/containerd.services.leases.v1.Leases/Create"};
inline constexpr Method<containerd::DeleteLeaseRequest> kDeleteLease{
    "/containerd.services.leases.v1.Leases/Delete"};

inline constexpr Method<containerd::Nothing, containerd::VersionResponse> kContainerdVersion{
    "/containerd.services.version.v1.Version/Version"};
inline constexpr Method<containerd::PluginsRequest, containerd::PluginsResponse> kContainerdPlugins{
    "/containerd.services.introspection.v1.Introspection/Plugins"};

}  // namespace shoal::worker

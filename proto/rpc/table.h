// The table of the RPCs that the daemon serves to clients: one row for each RPC.
//
// The method ids, the typed constants that callers use, gRPC's registration and the forwarding to
// the leader all derive from this table. The messages are only declared here, so include the
// generated header of the messages that you use.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

// clang-format off
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are names, not expressions.

// A row is X(id, path, access, request's package, request, response's package, response).
#define SHOAL_RPC_TABLE(X) \
  SHOAL_LOCAL_RPC(X, Init, kWrite) \
  SHOAL_LOCAL_RPC(X, Join, kWrite) \
  SHOAL_LOCAL_RPC(X, Leave, kWrite) \
  SHOAL_LOCAL_RPC(X, Status, kRead) \
  SHOAL_LOCAL_RPC(X, Attach, kWrite) \
  SHOAL_LOCAL_RPC(X, Detach, kWrite) \
  SHOAL_LOCAL_RPC(X, Unlock, kWrite) \
  X(Backup, "control.Local/Backup", kRead, control, BackupRequest, control, BackupChunk) \
  X(Restore, "control.Local/Restore", kWrite, control, RestoreChunk, control, RestoreResponse) \
  SHOAL_CLUSTER_RPC(X, GetJoinToken, kWrite) \
  SHOAL_CLUSTER_RPC(X, GetUnlockKey, kWrite) \
  SHOAL_CLUSTER_RPC(X, UpdateCluster, kWrite) \
  SHOAL_CLUSTER_RPC(X, InspectCluster, kRead) \
  SHOAL_CLUSTER_RPC(X, UpdateSettings, kWrite) \
  SHOAL_CLUSTER_RPC(X, InspectCa, kRead) \
  SHOAL_CLUSTER_RPC(X, RotateCa, kWrite) \
  SHOAL_CLUSTER_RPC(X, ListNodes, kRead) \
  SHOAL_CLUSTER_RPC(X, InspectNode, kRead) \
  SHOAL_CLUSTER_RPC(X, UpdateNode, kWrite) \
  SHOAL_CLUSTER_RPC(X, RemoveNode, kWrite) \
  SHOAL_CLUSTER_RPC(X, CreateNetwork, kWrite) \
  SHOAL_CLUSTER_RPC(X, ListNetworks, kRead) \
  SHOAL_CLUSTER_RPC(X, InspectNetwork, kRead) \
  SHOAL_CLUSTER_RPC(X, UpdateNetwork, kWrite) \
  SHOAL_CLUSTER_RPC(X, RemoveNetwork, kWrite) \
  SHOAL_CLUSTER_RPC(X, ListEndpoints, kRead) \
  SHOAL_CLUSTER_RPC(X, InspectEndpoint, kRead) \
  SHOAL_CLUSTER_RPC(X, ReleaseEndpoint, kWrite) \
  SHOAL_CLUSTER_RPC(X, CreateService, kWrite) \
  SHOAL_CLUSTER_RPC(X, UpdateService, kWrite) \
  SHOAL_CLUSTER_RPC(X, RemoveService, kWrite) \
  SHOAL_CLUSTER_RPC(X, RebalanceServices, kWrite) \
  SHOAL_CLUSTER_RPC(X, MoveService, kWrite) \
  SHOAL_CLUSTER_RPC(X, GetReleases, kRead) \
  SHOAL_CLUSTER_RPC(X, RecordRelease, kWrite) \
  SHOAL_CLUSTER_RPC(X, ListServices, kRead) \
  SHOAL_CLUSTER_RPC(X, InspectService, kRead) \
  SHOAL_CLUSTER_RPC(X, ListTasks, kRead) \
  SHOAL_CLUSTER_RPC(X, ServiceLogs, kRead) \
  SHOAL_CLUSTER_RPC(X, CreateFile, kWrite) \
  SHOAL_CLUSTER_RPC(X, ListFiles, kRead) \
  SHOAL_CLUSTER_RPC(X, InspectFile, kRead) \
  SHOAL_CLUSTER_RPC(X, UpdateFile, kWrite) \
  SHOAL_CLUSTER_RPC(X, RemoveFile, kWrite) \
  SHOAL_CLUSTER_RPC(X, GetRaftStatus, kRead) \
  SHOAL_CLUSTER_RPC(X, CallNode, kRead) \
  X(ExecInTask, "control.Cluster/ExecInTask", kWrite, agent, TaskExecRequest, \
    agent, TaskExecResponse) \
  X(Calls, "control.Cluster/Calls", kWrite, control, CallBatch, control, AnswerBatch) \
  SHOAL_CONTAINERS_RPC(X, CreateContainer, Create, kWrite) \
  SHOAL_CONTAINERS_RPC(X, StartContainer, Start, kWrite) \
  SHOAL_CONTAINERS_RPC(X, StopContainer, Stop, kWrite) \
  SHOAL_CONTAINERS_RPC(X, RestartContainer, Restart, kWrite) \
  SHOAL_CONTAINERS_RPC(X, MeasureContainers, Measure, kRead) \
  SHOAL_CONTAINERS_RPC(X, KillContainer, Kill, kWrite) \
  SHOAL_CONTAINERS_RPC(X, RemoveContainer, Remove, kWrite) \
  SHOAL_CONTAINERS_RPC(X, WaitContainer, Wait, kRead) \
  SHOAL_CONTAINERS_RPC(X, ListContainers, List, kRead) \
  SHOAL_CONTAINERS_RPC(X, InspectContainer, Inspect, kRead) \
  SHOAL_CONTAINERS_RPC(X, AttachContainer, Attach, kWrite) \
  SHOAL_CONTAINER_CONTROL_RPC(X, RenameContainer, Rename, kWrite) \
  SHOAL_CONTAINER_CONTROL_RPC(X, PauseContainer, Pause, kWrite) \
  SHOAL_CONTAINER_CONTROL_RPC(X, UnpauseContainer, Unpause, kWrite) \
  SHOAL_CONTAINER_CONTROL_RPC(X, UpdateContainer, Update, kWrite) \
  SHOAL_CONTAINER_CONTROL_RPC(X, TopContainer, Top, kRead) \
  SHOAL_CONTAINER_CONTROL_RPC(X, ContainerStats, Stats, kRead) \
  SHOAL_CONTAINERS_RPC(X, Logs, Logs, kRead) \
  SHOAL_CONTAINERS_RPC(X, Exec, Exec, kWrite) \
  SHOAL_CONTAINERS_RPC(X, StartExec, StartExec, kWrite) \
  SHOAL_CONTAINERS_RPC(X, CloseInput, CloseInput, kWrite) \
  SHOAL_CONTAINERS_RPC(X, Resize, Resize, kWrite) \
  SHOAL_STREAMS_RPC(X, OpenAttach, kWrite) \
  SHOAL_STREAMS_RPC(X, CloseAttach, kWrite) \
  SHOAL_STREAMS_RPC(X, WaitFor, kRead) \
  SHOAL_STREAMS_RPC(X, CreateExec, kWrite) \
  SHOAL_STREAMS_RPC(X, PrepareExec, kWrite) \
  SHOAL_STREAMS_RPC(X, InspectExec, kRead) \
  SHOAL_STREAMS_RPC(X, ResizeExec, kWrite) \
  X(FollowTaskExec, "streams.Streams/FollowTaskExec", kWrite, agent, TaskExec, \
    agent, TaskExecResponse) \
  X(ExecOnNode, "agent.Exec/ExecOnNode", kWrite, agent, TaskExecRequest, agent, TaskExecResponse) \
  X(StartInContainer, "agent.Exec/StartInContainer", kWrite, agent, TaskExecRequest, \
    agent, TaskExecResponse) \
  SHOAL_CONTAINERS_RPC(X, ListImages, ListImages, kRead) \
  SHOAL_CONTAINERS_RPC(X, LoadImages, LoadImages, kWrite) \
  SHOAL_CONTAINERS_RPC(X, ImportImage, ImportImage, kWrite) \
  SHOAL_CONTAINERS_RPC(X, PullImage, PullImage, kWrite) \
  X(StreamPullImage, "containers.Containers/StreamPullImage", kWrite, containers, \
    PullImageRequest, containers, PullProgress) \
  SHOAL_CONTAINERS_RPC(X, RemoveImage, RemoveImage, kWrite) \
  SHOAL_IMAGES_RPC(X, ListImageSummaries, kRead, ListImageSummariesRequest, ImageSummaries) \
  SHOAL_IMAGES_RPC(X, InspectImage, kRead, InspectImageRequest, ImageDetails) \
  SHOAL_IMAGES_RPC(X, TagImage, kWrite, TagImageRequest, TagImageResponse) \
  SHOAL_IMAGES_RPC(X, SaveImages, kRead, SaveImagesRequest, ArchiveChunk) \
  SHOAL_IMAGES_RPC(X, PushImage, kWrite, PushImageRequest, PushProgress) \
  SHOAL_IMAGES_RPC(X, ResolveImage, kRead, ResolveImageRequest, ResolvedImage) \
  SHOAL_IMAGES_RPC(X, MeasureDiskUsage, kRead, DiskUsageRequest, DiskUsage) \
  SHOAL_IMAGES_RPC(X, BuildImage, kWrite, BuildImageRequest, BuildProgress) \
  SHOAL_IMAGES_RPC(X, PruneBuildCache, kWrite, PruneBuildCacheRequest, PruneBuildCacheResponse) \
  SHOAL_IMAGES_RPC(X, CommitContainer, kWrite, CommitContainerRequest, CommitContainerResponse) \
  X(PruneImages, "images.Images/PruneImages", kWrite, resources, PruneRequest, \
    containers, RemoveImageResponse) \
  SHOAL_CONTAINERS_RPC(X, CreateVolume, CreateVolume, kWrite) \
  SHOAL_CONTAINERS_RPC(X, ListVolumes, ListVolumes, kRead) \
  SHOAL_CONTAINERS_RPC(X, RemoveVolume, RemoveVolume, kWrite) \
  SHOAL_CONTAINERS_RPC(X, Login, Login, kRead) \
  X(WatchEvents, "events.Events/WatchEvents", kRead, events, WatchRequest, events, EventBatch) \
  SHOAL_ARCHIVES_RPC(X, StatPath, kRead, PathRequest, PathStat) \
  SHOAL_ARCHIVES_RPC(X, GetArchive, kRead, PathRequest, ArchiveChunk) \
  SHOAL_ARCHIVES_RPC(X, ExportContainer, kRead, ContainerRequest, ArchiveChunk) \
  SHOAL_ARCHIVES_RPC(X, PutArchive, kWrite, PutArchiveRequest, PutArchiveResponse) \
  SHOAL_ARCHIVES_RPC(X, ListChanges, kRead, ContainerRequest, ChangeBatch) \
  SHOAL_EXTERNAL_RPC(X, ConnectExternal, kWrite) \
  SHOAL_EXTERNAL_RPC(X, ReserveExternal, kWrite) \
  SHOAL_EXTERNAL_RPC(X, UpdateExternal, kWrite) \
  SHOAL_EXTERNAL_RPC(X, ReleaseExternal, kWrite) \
  SHOAL_EXTERNAL_RPC(X, ListExternal, kRead) \
  SHOAL_EXTERNAL_RPC(X, CheckExternal, kRead) \
  SHOAL_READ_RPC(X, diagnose, Doctor, RunDoctor) \
  SHOAL_READ_RPC(X, diagnose, Why, ExplainPath) \
  SHOAL_READ_RPC(X, diagnose, Overview, GetOverview) \
  SHOAL_READ_RPC(X, diagnose, Overview, GetServiceDetails) \
  SHOAL_READ_RPC(X, diagnose, Flows, GetFlows) \
  SHOAL_READ_RPC(X, diagnose, Metrics, GetMetrics) \
  SHOAL_READ_RPC(X, diagnose, Bugreport, CollectReport) \
  SHOAL_READ_RPC(X, agent, Host, CheckHost) \
  SHOAL_READ_RPC(X, agent, Host, ListStandaloneContainers) \
  SHOAL_READ_RPC(X, agent, Host, ListUsedNetworks) \
  SHOAL_READ_RPC(X, agent, Host, GetRole) \
  SHOAL_READ_RPC(X, agent, Ports, ListenForProbes) \
  SHOAL_READ_RPC(X, agent, Ports, SendProbes) \
  SHOAL_READ_RPC(X, agent, Ports, CollectProbes) \
  SHOAL_READ_RPC(X, agent, Paths, ListPaths) \
  SHOAL_READ_RPC(X, agent, Paths, CheckPaths) \
  SHOAL_READ_RPC(X, agent, Trace, DescribeWorkload) \
  SHOAL_READ_RPC(X, agent, Trace, TraceSource) \
  SHOAL_READ_RPC(X, agent, Trace, TraceTarget) \
  SHOAL_READ_RPC(X, agent, Ingress, TracePublishedPort) \
  SHOAL_READ_RPC(X, agent, Flows, ListFlows) \
  SHOAL_READ_RPC(X, agent, Flows, IgnoreProbes) \
  SHOAL_READ_RPC(X, agent, Workloads, CheckWorkloads) \
  SHOAL_READ_RPC(X, agent, Workloads, ReadContainers) \
  SHOAL_READ_RPC(X, agent, Workloads, ProbeFloatingIps) \
  SHOAL_READ_RPC(X, agent, Copies, ListCopies) \
  X(RunMigrationStep, "agent.Migration/RunMigrationStep", kWrite, agent, RunMigrationStepRequest, \
    agent, RunMigrationStepResponse) \
  X(ExamineStorage, "agent.Storage/ExamineStorage", kWrite, agent, ExamineStorageRequest, \
    agent, StorageFindings) \
  SHOAL_STORAGE_RPC(X, SendStorage) \
  SHOAL_STORAGE_RPC(X, ReceiveStorage) \
  SHOAL_STORAGE_RPC(X, InstallStorage) \
  SHOAL_STORAGE_RPC(X, MarkStorage) \
  SHOAL_STORAGE_RPC(X, UnmarkStorage) \
  SHOAL_STORAGE_RPC(X, DiscardStorage) \
  X(PruneNodeImages, "agent.Images/PruneNodeImages", kWrite, agent, PruneNodeImagesRequest, \
    agent, PruneNodeImagesResponse) \
  SHOAL_RESOURCES_RPC(X, FindNetworks, kRead, FindNetworksRequest, control, ListNetworksResponse) \
  SHOAL_RESOURCES_RPC(X, FindServices, kRead, FindServicesRequest, control, ListServicesResponse) \
  SHOAL_RESOURCES_RPC(X, FindTasks, kRead, FindTasksRequest, control, ListTasksResponse) \
  SHOAL_RESOURCES_RPC(X, FindFiles, kRead, FindFilesRequest, control, ListFilesResponse) \
  SHOAL_RESOURCES_RPC(X, FindContainers, kRead, FindContainersRequest, containers, ListResponse) \
  SHOAL_RESOURCES_RPC(X, FindVolumes, kRead, FindVolumesRequest, containers, ListVolumesResponse) \
  SHOAL_RESOURCES_RPC(X, FindNodes, kRead, FindNodesRequest, control, ListNodesResponse) \
  SHOAL_RESOURCES_RPC(X, FindImages, kRead, FindImagesRequest, containers, ListImagesResponse) \
  SHOAL_RESOURCES_RPC(X, DescribeImage, kRead, DescribeImageRequest, resources, ImageDescription) \
  SHOAL_RESOURCES_RPC(X, DescribeSystem, kRead, DescribeSystemRequest, \
                      resources, SystemDescription) \
  SHOAL_RESOURCES_RPC(X, PruneNetworks, kWrite, PruneRequest, resources, Pruned) \
  SHOAL_RESOURCES_RPC(X, PruneContainers, kWrite, PruneRequest, resources, Pruned) \
  SHOAL_RESOURCES_RPC(X, PruneVolumes, kWrite, PruneRequest, resources, Pruned) \
  SHOAL_RESOURCES_RPC(X, ExposeNetwork, kWrite, ExposeNetworkRequest, resources, ExposedNetwork) \
  SHOAL_RESOURCES_RPC(X, UnexposeNetwork, kWrite, UnexposeNetworkRequest, \
                      resources, UnexposeNetworkResponse) \
  SHOAL_RESOURCES_RPC(X, ListExposedNetworks, kRead, ListExposedNetworksRequest, \
                      resources, ListExposedNetworksResponse) \
  SHOAL_RESOURCES_RPC(X, CreateScopedNetwork, kWrite, CreateScopedNetworkRequest, \
                      control, CreateNetworkResponse)

#define SHOAL_LOCAL_RPC(X, name, access) \
  X(name, "control.Local/" #name, access, control, name##Request, control, name##Response)
#define SHOAL_CLUSTER_RPC(X, name, access) \
  X(name, "control.Cluster/" #name, access, control, name##Request, control, name##Response)
#define SHOAL_CONTAINERS_RPC(X, id, name, access) \
  X(id, "containers.Containers/" #name, access, containers, name##Request, \
    containers, name##Response)
#define SHOAL_STREAMS_RPC(X, name, access) \
  X(name, "streams.Streams/" #name, access, streams, name##Request, streams, name##Response)
#define SHOAL_CONTAINER_CONTROL_RPC(X, id, name, access) \
  X(id, "containers.ContainerControl/" #name, access, containers, name##Request, \
    containers, name##Response)
#define SHOAL_IMAGES_RPC(X, name, access, request, response) \
  X(name, "images.Images/" #name, access, images, request, images, response)
#define SHOAL_ARCHIVES_RPC(X, name, access, request, response) \
  X(name, "archives.Archives/" #name, access, archives, request, archives, response)
#define SHOAL_EXTERNAL_RPC(X, name, access) \
  X(name, "external.External/" #name, access, external, name##Request, external, name##Response)
#define SHOAL_STORAGE_RPC(X, name) \
  X(name, "agent.Storage/" #name, kWrite, agent, StorageStep, agent, StorageProgress)
#define SHOAL_READ_RPC(X, package, service, name) \
  X(name, #package "." #service "/" #name, kRead, package, name##Request, package, name##Response)
#define SHOAL_RESOURCES_RPC(X, name, access, request, package, response) \
  X(name, "resources.Resources/" #name, access, resources, request, package, response)

#define SHOAL_RPC_MESSAGES(id, path, access, in, request, out, response) \
  namespace shoal::in { class request; } \
  namespace shoal::out { class response; }
#define SHOAL_RPC_ID(id, ...) k##id,
#define SHOAL_RPC_INFO(id, path, access, ...) \
  MethodInfo{MethodId::k##id, "/shoal." path, Access::access},
#define SHOAL_RPC_CONSTANT(id, path, access, in, request, out, response) \
  inline constexpr Method<in::request, out::response> k##id{MethodId::k##id, "/shoal." path};

// NOLINTEND(bugprone-macro-parentheses)
// clang-format on

SHOAL_RPC_TABLE(SHOAL_RPC_MESSAGES)

namespace shoal::rpc {

enum class MethodId : uint8_t { SHOAL_RPC_TABLE(SHOAL_RPC_ID) };

// A kRead method never changes anything, so a manager may answer it without a quorum.
enum class Access : uint8_t { kRead, kWrite };

struct MethodInfo {
  MethodId id;
  const char* name;  // gRPC's path, such as "/shoal.control.Local/Init"
  Access access;
};

inline constexpr std::array kMethods{SHOAL_RPC_TABLE(SHOAL_RPC_INFO)};

constexpr const MethodInfo& info(MethodId id) { return kMethods[static_cast<size_t>(id)]; }

// The paths of the methods that managers answer begin with this prefix.
inline constexpr char kClusterPrefix[] = "/shoal.control.Cluster/";
// The paths of the methods that a manager may call on any node, through the leader.
inline constexpr char kAgentPrefix[] = "/shoal.agent.";

// A method together with the types of its messages.
template <typename Request, typename Response>
struct Method {
  MethodId id;
  const char* name;
};

inline namespace methods {
SHOAL_RPC_TABLE(SHOAL_RPC_CONSTANT)
}  // namespace methods

}  // namespace shoal::rpc

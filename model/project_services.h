// Defines how the services of `shoal deploy` differ from those of a stack file, for the command and
// for the daemons.
#pragma once

#include <string>

#include "model/services.h"

namespace shoal::manager {

// A service whose name is abbreviated has its key in the project's file in this label.
inline constexpr char kServiceKeyLabel[] = "com.docker.compose.service";
// The value is "SECONDS@VERSION". The update that sets a new value retries its failed tasks for so
// long, because a service that they need is still starting.
inline constexpr char kUpdateGraceLabel[] = "deployed-with-grace";
// If this label is "true", a task that has run for a while is restarted without the delay, as in
// Docker. Only the services that 0.4.0 has translated lack the label.
inline constexpr char kPromptRestartLabel[] = "restarts-promptly";
// "true" for a server, and "false" for any other service. Services of 0.6.0 lack the label.
inline constexpr char kServerLabel[] = "deployed-as-server";
// With this label, the restart policy applies only to exits: a task that a drain, a lost node or a
// reboot has ended is always replaced.
inline constexpr char kResumeLabel[] = "resumes-when-interrupted";

bool is_of_project(const Labels& service_labels);

// Returns PROJECT_KEY, or its abbreviation if that is too long for a service.
std::string project_service_name(const std::string& project, const std::string& key);
// Returns the text with which all of these names begin.
std::string project_name_prefix(const std::string& project);

// Returns the period of kUpdateGraceLabel if it applies to the running update, and otherwise zero.
Duration update_grace(const Service& service);

// Returns false if nothing replaces a task that the managers stop, as in a drain.
bool replaces_stopped_tasks(const ServiceSpec& spec);
// Returns true if the labels say that a project's service is no server.
bool is_non_server(const Labels& service_labels);
// Returns true if the task runs on when it fails its health check. An update stops its own tasks
// for that, because it could not notice a bad release otherwise.
bool may_be_unhealthy(const Service& service, const Task& task);

}  // namespace shoal::manager

// Describes a release, so that a rollback needs no files. Pure.
//
// The managers store the document, and do not read it. It is JSON with these members:
//
//     Format       1
//     Services     each after its dependencies, with Key, Spec as in stack.h, and Dependencies,
//                  which have Key and OnlyStarted
//     Networks     the requests that create the project's networks, by name
//     BoundFiles   the secrets that stand for bound files without keys or certificates
//
// A release has all services of the project, also those that its files omit and that stay.
#pragma once

#include "cli/deploy/plan/plan.h"
#include "model/releases.h"

namespace shoal::cli::deploy {

inline constexpr uint64_t kReleaseFormat = 1;

uint64_t next_release_number(const manager::ProjectHistory& history,
                             const manager::ProjectCode& running);

// Describes what runs, for a project without releases. `stack` supplies the dependencies, and may
// have only its name.
manager::Release adopted_release(const Facts& facts, const Stack& stack);

// Labels the plan's services, and describes the result. Those that change get `number`.
manager::Release planned_release(Plan& plan, const Facts& facts, uint64_t number);

// Returns whether the releases differ at most in where their data is. Both need their documents.
bool is_same_release(const manager::Release& one, const manager::Release& other);

}  // namespace shoal::cli::deploy

#include "worker/tasks/task_files.h"

#include "base/template/template.h"
#include "model/quote.h"
#include "model/rules/file_rules.h"

namespace shoal::worker {
namespace {

// For all files of a task together. The bytes also bound the memory that the results take.
constexpr gotemplate::Budget kFileBudget{.steps = 1'000'000, .bytes = size_t{32} << 20};

// The first entry counts, and the image's variables do not, as in Swarm.
std::string variable_of(const containers::ContainerSpec& spec, const std::string& name) {
  const std::string prefix = name + "=";
  for (const std::string& entry : spec.env()) {
    if (entry.starts_with(prefix)) return entry.substr(prefix.size());
  }
  return "";
}

// As in Swarm, a template names a file by its target, and gets the data unexpanded.
Result<std::string> data_at(const AssignedTask& task, const std::vector<FilePtr>& files,
                            manager::FileKind kind, const std::string& target) {
  const std::string path = manager::absolute_target(kind, target);
  for (size_t i = 0; i < files.size(); ++i) {
    const manager::FileUse& use = task.spec.files[i];
    if (use.kind == kind && use.target == path) return files[i]->data;
  }
  // The argument is not quoted, because the template may have computed it from a secret.
  const std::string noun = manager::noun_of(kind);
  return invalid_argument("the service has no " + noun + " with this target: add one with --" +
                          noun + "-add");
}

Result<std::string> expand_file(const AssignedTask& task, const TaskContext& context,
                                const std::vector<FilePtr>& files, const manager::TaskFile& file,
                                gotemplate::Budget& budget) {
  const gotemplate::Template parsed = SHOAL_TRY(manager::parse_file_template(file));
  const containers::ContainerSpec spec = SHOAL_TRY(expand_task_spec(task.spec, context));
  const auto lookup = [&](std::string_view function,
                          const std::string& name) -> Result<std::string> {
    if (function == "env") return variable_of(spec, name);
    using enum manager::FileKind;
    return data_at(task, files, function == "secret" ? kSecret : kConfig, name);
  };
  auto text = parsed.execute(template_data(context, spec.name()), budget,
                             gotemplate::Controls::kKeep, lookup);
  if (text) return text;
  return text.error().wrap(std::string("cannot expand ") + manager::noun_of(file.kind) + " " +
                           quote_input(file.name));
}

}  // namespace

Result<std::vector<FilePtr>> files_of_task(const AssignedTask& task, const Catalogue& catalogue) {
  std::vector<FilePtr> out;
  for (const manager::FileUse& use : task.spec.files) {
    const auto found = catalogue.files().find(use.file);
    if (found == catalogue.files().end()) {
      return unavailable(std::string(manager::noun_of(use.kind)) + " " + use.name +
                         " was not received from the managers: check that all managers run the "
                         "same Shoal version as this node");
    }
    out.push_back(found->second);
  }
  return out;
}

Result<std::vector<GivenFile>> expand_files(const AssignedTask& task, const TaskPlace& place,
                                            const std::vector<FilePtr>& files) {
  gotemplate::Budget budget = kFileBudget;
  std::vector<GivenFile> out;
  for (size_t i = 0; i < files.size(); ++i) {
    const manager::FileUse& use = task.spec.files[i];
    const FilePtr& file = files[i];
    std::shared_ptr<const std::string> data(file, &file->data);
    if (!file->template_driver.empty()) {
      data = std::make_shared<const std::string>(
          SHOAL_TRY(expand_file(task, context_of(task, place), files, *file, budget)));
    }
    out.push_back({use.target, std::move(data), use.uid, use.gid, use.mode});
  }
  return out;
}

}  // namespace shoal::worker

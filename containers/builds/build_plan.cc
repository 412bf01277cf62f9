#include "containers/builds/build_plan.h"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <set>

#include "base/codec/json.h"
#include "base/codec/unicode.h"
#include "base/runtime/duration.h"
#include "base/types/strings.h"
#include "containers/builds/build_scope.h"
#include "containers/builds/cache_from.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr char kKeyLabel[] = "shoal.cache-key";
constexpr std::string_view kMountFlag = "--mount=";
constexpr size_t kMaxInstructions = 4096;
constexpr size_t kMaxRunMounts = 1024;
constexpr size_t kMaxPlanBytes = 16U << 20;
// This is Docker's limit. buildah 1.28 takes a longer line for the end of the file.
constexpr size_t kMaxLineBytes = 65535;

struct PlannedStep {
  std::string text;
  std::string key;                 // the inputs that buildah misses
  std::vector<std::string> paths;  // of the context; their files belong to the key too
};

struct PlannedStage {
  BuildScope scope;
  std::string name;
  std::string origin;    // the instruction FROM, without the stage's name
  std::string from;      // the whole instruction
  std::string base_key;  // covers the base image and the platform
  // Covers the base and the text up to the first RUN. Builds that share a RUN's result share it.
  std::string identity;
  std::vector<PlannedStep> steps;
  std::vector<std::string> triggers;
  std::vector<RunMount> mounts;
  std::set<size_t> needs;
  Status mounts_are_valid;
  size_t cached_steps = 0;      // So many steps may come from the images of --cache-from.
  bool has_only_layers = true;  // Each step is a RUN, COPY or ADD without a key.
  bool has_run = false;
  bool is_mounted = false;
  bool has_here_documents = false;
  int64_t start_interval = 0;
};

std::string key_step(const std::string& inputs) {
  return std::string("LABEL ") + kKeyLabel + "=" + build_key_of(inputs) + "\n";
}

bool expands_variables(const std::string& keyword) {
  static const std::set<std::string> kKeywords = {"add",  "copy",   "env",     "expose",    "label",
                                                  "user", "volume", "workdir", "stopsignal"};
  return kKeywords.contains(keyword);
}

// Takes a flag, and removes its quotes and backslashes as Docker's parser does.
std::string take_step_flag(std::string_view& text) {
  text = skip_space(text);
  std::string flag;
  for (char quote = 0; !text.empty(); text.remove_prefix(1)) {
    const char c = text.front();
    if (quote == 0 && (c == ' ' || c == '\t')) break;
    if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
      quote = quote == 0 ? c : '\0';
      continue;
    }
    if (c == '\\' && text.size() > 1) text.remove_prefix(1);
    flag += text.front();
  }
  return flag;
}

// This flag of COPY and ADD lets BuildKit reuse more layers. The step works without it.
bool is_link_flag(const std::string& flag) {
  return flag == "--link" || flag == "--link=true" || flag == "--link=false";
}

// Removes the flag of HEALTHCHECK that buildah refuses, and returns its value.
Result<int64_t> take_start_interval(const DockerfileInstruction& instruction, PlannedStep& step) {
  constexpr std::string_view kFlag = "--start-interval=";
  for (std::string_view rest = instruction.rest; skip_space(rest).starts_with("--");) {
    const size_t before = instruction.rest.size() - rest.size();
    const std::string flag = take_step_flag(rest);
    if (!flag.starts_with(kFlag)) continue;
    const Duration interval = SHOAL_TRY(parse_duration(flag.substr(kFlag.size())));
    if (interval != Duration::zero() && interval < std::chrono::milliseconds(1)) {
      return invalid_argument("--start-interval cannot be less than 1ms");
    }
    step.text = instruction.spelling + instruction.rest.substr(0, before).append(rest) + "\n";
    return interval.count();
  }
  return 0;
}

// Splits the arguments of a COPY, which may be a JSON array.
std::vector<std::string> copy_arguments(std::string_view text) {
  std::vector<std::string> words;
  if (const auto list = parse_json(text); list && list->is_array()) {
    for (const boost::json::value& each : list->get_array()) {
      if (each.is_string()) words.emplace_back(each.get_string());
    }
    return words;
  }
  for (std::string_view word; !(word = take_dockerfile_field(text)).empty();)
    words.emplace_back(word);
  return words;
}

class BuildPlanner {
 public:
  BuildPlanner(const BuildInputs& inputs, const CachedSteps& cached_steps)
      : inputs_(inputs),
        cached_steps_(cached_steps),
        global_(inputs.arguments, inputs.predefined) {}

  Result<BuildPlan> plan(std::string_view dockerfile) {
    if (dockerfile_escape(dockerfile) == '`') plan_.dockerfile = "# escape=`\n";
    SHOAL_TRY(for_each_instruction(dockerfile, [this](const DockerfileInstruction& each) {
      if (each.keyword == "from") ++stage_count_;
      return ok_status();
    }));
    SHOAL_TRY(for_each_instruction(dockerfile, std::bind_front(&BuildPlanner::add, this)));
    std::set<size_t> needed = {stages_.size() - 1};
    for (size_t i = stages_.size(); i-- > 0;) {
      if (needed.contains(i)) needed.merge(stages_[i].needs);
    }
    for (size_t i = 0; i < stages_.size(); ++i) {
      plan_.dockerfile += stages_[i].from;
      if (needed.contains(i)) SHOAL_TRY(write_steps(stages_[i]));
    }
    for (std::string_view rest = plan_.dockerfile; !rest.empty();) {
      const std::string_view line = rest.substr(0, rest.find('\n'));
      if (line.size() > kMaxLineBytes) {
        return invalid_argument("the line " + quoted_for_error(line) +
                                " is longer than 65535 bytes: move its content into a file");
      }
      rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    }
    if (!stages_.empty()) plan_.start_interval = stages_.back().start_interval;
    return std::move(plan_);
  }

 private:
  Status charge(size_t bytes) {
    bytes_ += bytes;
    if (bytes_ <= kMaxPlanBytes) return ok_status();
    return invalid_argument("the Dockerfile and its variables expand to more than 16 MiB");
  }

  Status add(const DockerfileInstruction& instruction) {
    if (++instructions_ > kMaxInstructions) {
      return invalid_argument("the Dockerfile has more than 4096 instructions");
    }
    const std::string& keyword = instruction.keyword;
    BuildScope& scope = stages_.empty() ? global_ : stages_.back().scope;
    const bool expands = keyword == "arg" || expands_variables(keyword);
    const size_t bytes =
        expands ? scope.expanded_bytes(instruction.rest + " " + instruction.documents) : 0;
    if (bytes > kMaxInstructionBytes) {
      return invalid_argument("the instruction expands to more than 1 MiB");
    }
    SHOAL_TRY(charge(std::max(bytes, instruction.source.size())));
    if (keyword == "from") return begin_stage(instruction);
    if (stages_.empty()) {
      plan_.dockerfile += instruction.source;
    } else {
      SHOAL_TRY(add_step(stages_.back(), instruction));
    }
    if (keyword != "arg" && keyword != "env") return ok_status();
    const size_t before = scope.bytes();
    SHOAL_TRY(keyword == "arg" ? scope.declare(instruction.rest, global_)
                               : scope.set_env(instruction.rest));
    return charge(std::max(before, scope.bytes()) - before);
  }

  // Finds one of the stages before the current one, and notes that the current one needs it.
  PlannedStage* use_stage(const std::string& name) {
    const std::string wanted = to_lowercase(name);
    for (size_t i = stages_.size() - 1; i-- > 0;) {
      if (to_lowercase(stages_[i].name) != wanted && std::to_string(i) != wanted) continue;
      stages_.back().needs.insert(i);
      return &stages_[i];
    }
    return nullptr;
  }

  // The key at the end of `parent` would hide the next cache image, so `stage` repeats its steps.
  Status continue_cached_steps(const PlannedStage& parent, PlannedStage& stage) {
    if (parent.steps.size() >= parent.cached_steps || !parent.has_only_layers ||
        !SHOAL_TRY(inputs_.generation(parent.identity)).empty()) {
      return ok_status();
    }
    for (const PlannedStep& step : parent.steps) SHOAL_TRY(charge(sizeof step + step.text.size()));
    stage.origin = parent.origin;
    stage.steps = parent.steps;
    stage.needs = parent.needs;
    stage.cached_steps = parent.cached_steps;
    return ok_status();
  }

  Status begin_stage(const DockerfileInstruction& instruction) {
    std::string_view rest = instruction.rest;
    std::string head = "FROM ";
    while (skip_space(rest).starts_with("--")) head.append(take_dockerfile_field(rest)).append(" ");
    const std::string base = SHOAL_TRY(global_.expand(take_step_flag(rest)));
    stages_.push_back({.scope = BuildScope(inputs_.arguments, {})});
    PlannedStage& stage = stages_.back();
    const PlannedStage* const parent = use_stage(base);
    stage.origin = head + (parent != nullptr ? parent->name : base);
    if (parent != nullptr) SHOAL_TRY(continue_cached_steps(*parent, stage));
    stage.from = stage.origin + std::string(rest) + "\n";
    for (const auto& [name, value] : inputs_.predefined) head.append(value).append(" ");
    stage.base_key = build_key_of(head + (parent != nullptr ? parent->base_key : base));
    stage.identity = parent != nullptr ? parent->identity : stage.base_key;
    take_dockerfile_field(rest);  // AS
    stage.name = take_dockerfile_field(rest);
    if (stage.name.empty()) stage.name = std::to_string(stages_.size() - 1);
    std::vector<std::string> triggers;
    if (parent != nullptr) {
      stage.scope = parent->scope;
      triggers = parent->triggers;
      stage.start_interval = parent->start_interval;
    } else if (const auto image = inputs_.images.find(base); image != inputs_.images.end()) {
      for (const std::string& each : image->second.env) SHOAL_TRY(stage.scope.inherit_env(each));
      triggers = image->second.triggers;
      stage.start_interval = image->second.start_interval;
      if (cached_steps_.contains(base)) stage.cached_steps = cached_steps_.at(base);
    }
    SHOAL_TRY(charge(stage.scope.bytes() + stage.from.size()));
    in_trigger_ = true;
    for (const std::string& trigger : triggers) {
      SHOAL_TRY(for_each_instruction(trigger, [this](const DockerfileInstruction& each) -> Status {
        if (each.keyword != "from" && each.keyword != "onbuild") return add(each);
        return invalid_argument("this instruction is not allowed as an ONBUILD trigger");
      }));
    }
    in_trigger_ = false;
    return ok_status();
  }

  Status add_step(PlannedStage& stage, const DockerfileInstruction& instruction) {
    const std::string& keyword = instruction.keyword;
    if (keyword == "onbuild" && stages_.size() < stage_count_) {
      stage.triggers.push_back(instruction.rest + "\n" + instruction.documents);
      return ok_status();
    }
    if (!stage.has_run) stage.identity = build_key_of(stage.identity + keyword + instruction.rest);
    stage.has_here_documents |= !instruction.documents.empty();
    PlannedStep step{.text = instruction.source};
    if (expands_variables(keyword)) {
      step.key = stage.scope.fingerprint(instruction.rest + " " + instruction.documents);
    }
    if (keyword == "run") {
      stage.has_run = true;
      step.key = stage.scope.take_declared();
    }
    const bool is_layer = keyword == "run" || keyword == "copy" || keyword == "add";
    if (is_layer) SHOAL_TRY(rewrite_flags(stage, instruction, step));
    if (keyword == "copy") SHOAL_TRY(replace_sources(stage, instruction, step));
    if (keyword == "healthcheck")
      stage.start_interval = SHOAL_TRY(take_start_interval(instruction, step));
    if (keyword != "run") step.key += instruction.documents;
    if (!is_layer || !step.key.empty() || !stage.mounts.empty() || !stage.mounts_are_valid) {
      stage.has_only_layers = false;
    }
    SHOAL_TRY(charge(step.key.size()));
    stage.steps.push_back(std::move(step));
    return ok_status();
  }

  Status rewrite_flags(PlannedStage& stage, const DockerfileInstruction& instruction,
                       PlannedStep& step) {
    constexpr std::string_view kFromFlag = "--from=";
    const bool is_run = instruction.keyword == "run";
    std::string_view rest = instruction.rest;
    std::string flags;
    while (skip_space(rest).starts_with("--")) {
      const std::string_view before = rest;
      const std::string flag = take_step_flag(rest);
      SHOAL_TRY(charge(stage.scope.expanded_bytes(flag)));
      if (is_run && flag.starts_with(kMountFlag)) {
        if (++mounts_ > kMaxRunMounts) {
          return invalid_argument("the Dockerfile has more than 1024 mounts");
        }
        const auto placeholder = add_mount(stage, flag.substr(kMountFlag.size()), step);
        if (placeholder) flags += *placeholder;
        if (!placeholder && stage.mounts_are_valid) {
          stage.mounts_are_valid = placeholder.error().wrap(quoted_for_error("RUN " + flag));
        }
      } else if (flag.starts_with(kFromFlag)) {
        const std::string written = flag.substr(kFromFlag.size());
        std::string from = SHOAL_TRY(stage.scope.expand(written));
        if (use_stage(from) == nullptr) from = SHOAL_TRY(global_.expand(written));
        flags.append(" ").append(kFromFlag).append(SHOAL_TRY(source_name(from)));
      } else if (is_run && flag.find('$') != flag.npos) {
        return invalid_argument("only --mount may have variables: write the other flags out");
      } else if (is_run || !is_link_flag(flag)) {
        flags += before.substr(0, before.size() - rest.size());
        step.key += flag;
      }
    }
    if (flags.append(rest) == instruction.rest) return ok_status();
    step.text = instruction.spelling + flags + "\n" + instruction.documents;
    return ok_status();
  }

  Status replace_sources(const PlannedStage& stage, const DockerfileInstruction& instruction,
                         PlannedStep& step) const {
    std::string_view rest = instruction.rest;
    std::string flags;
    while (skip_space(rest).starts_with("--")) {
      const std::string_view before = rest;
      const std::string flag = take_step_flag(rest);
      if (flag.starts_with("--from=")) return ok_status();
      if (!is_link_flag(flag)) flags += before.substr(0, before.size() - rest.size());
    }
    std::vector<std::string> words = copy_arguments(rest);
    if (words.size() < 2 || !inputs_.replace_sources) return ok_status();
    const std::string arguments = boost::json::serialize(boost::json::array{"/", words.back()});
    for (std::string& word : words) {
      const Result<std::string> expanded = stage.scope.expand(word);
      if (!expanded) return ok_status();
      word = *expanded;
    }
    const bool to_directory = words.back().ends_with('/') || words.back() == ".";
    words.pop_back();
    const std::vector<std::string> contexts = SHOAL_TRY(inputs_.replace_sources(words));
    if (contexts.empty()) return ok_status();
    if (!to_directory) {
      return invalid_argument(
          "a source has [, * or ? in its name: end the destination with a slash");
    }
    step.text.clear();
    step.key += instruction.rest;
    for (const std::string& name : contexts) {
      step.text.append("COPY --from=" + name).append(flags + " ").append(arguments + "\n");
    }
    return ok_status();
  }

  // Returns the name under which buildah finds a stage or an image.
  Result<std::string> source_name(const std::string& from) {
    if (const PlannedStage* const stage = use_stage(from)) return stage->name;
    if (from == "scratch" || inputs_.images.contains(from)) return from;
    const bool is_index = from.find_first_not_of("0123456789") == from.npos;
    if (in_trigger_ && !is_index && inputs_.add_image) return inputs_.add_image(from);
    return invalid_argument("cannot find the stage " + quoted_for_error(from) +
                            ": define it earlier, with FROM IMAGE AS NAME");
  }

  // Returns the flag that buildah gets instead.
  Result<std::string> add_mount(PlannedStage& stage, const std::string& options,
                                PlannedStep& step) {
    const RunMount mount =
        SHOAL_TRY(parse_run_mount(options, std::bind_front(&BuildScope::expand, &stage.scope)));
    stage.mounts.push_back(mount);
    if (mount.type == "secret" || mount.type == "ssh") return std::string();
    const std::string flag = std::string(" --mount=target=") + kMountPlaceholder + mount.name();
    if (mount.from.empty()) {
      if (mount.type == "bind") step.paths.push_back(mount.source);
      return flag + ",type=tmpfs";
    }
    if (PlannedStage* const source = use_stage(mount.from)) {
      source->is_mounted = true;
      step.key += inputs_.nonce;
    }
    return flag + ",type=bind,from=" + SHOAL_TRY(source_name(mount.from));
  }

  void warn(const std::string& text) {
    const std::string line = "[Warning] " + text + "\n";
    if (plan_.warnings.find(line) == std::string::npos) plan_.warnings += line;
  }

  Status write_steps(const PlannedStage& stage) {
    SHOAL_TRY(stage.mounts_are_valid);
    plan_.has_here_documents |= stage.has_here_documents;
    for (const RunMount& mount : stage.mounts) {
      if (mount.type == "secret" || mount.type == "ssh") {
        warn("This build gets no secrets and no SSH agent, so their optional mounts are absent.");
        continue;
      }
      plan_.mounts.push_back(mount);
      if (mount.type == "cache" && !mount.from.empty() && !inputs_.images.contains(mount.from)) {
        warn("A cache mount that starts with the files of a stage lasts only for this build.");
      }
    }
    if (stage.steps.empty()) return ok_status();
    std::string key = SHOAL_TRY(inputs_.generation(stage.identity));
    std::string base_key = stage.base_key;
    for (size_t i = 0; i < stage.steps.size(); ++i) {
      const PlannedStep& step = stage.steps[i];
      key += step.key;
      for (const std::string& path : step.paths) key += SHOAL_TRY(inputs_.context_digest(path));
      if (!key.empty() || i >= stage.cached_steps) key += std::exchange(base_key, {});
      if (!key.empty()) plan_.dockerfile += key_step(key);
      plan_.dockerfile += step.text;
      key.clear();
    }
    // buildah mounts a stage without its last step if that step came from the cache.
    if (stage.is_mounted || !base_key.empty()) plan_.dockerfile += key_step(base_key);
    return ok_status();
  }

  const BuildInputs& inputs_;
  const CachedSteps& cached_steps_;
  BuildScope global_;
  std::vector<PlannedStage> stages_;
  BuildPlan plan_;
  size_t stage_count_ = 0;
  size_t instructions_ = 0;
  size_t mounts_ = 0;
  size_t bytes_ = 0;
  bool in_trigger_ = false;
};

boost::json::object& object_member(boost::json::object& object, std::string_view name) {
  boost::json::value& member = object[name];
  return member.is_object() ? member.get_object() : member.emplace_object();
}

void clean_history(boost::json::array& history) {
  const std::string key = std::string("/bin/sh -c #(nop) LABEL ") + kKeyLabel + "=";
  const std::string mount = std::string("--mount=target=") + kMountPlaceholder;
  for (boost::json::value& entry : std::exchange(history, {})) {
    auto* const command =
        entry.is_object() ? entry.get_object().if_contains("created_by") : nullptr;
    if (command != nullptr && command->is_string()) {
      std::string text(command->get_string());
      const boost::json::value* const empty = find_json(entry.get_object(), "empty_layer");
      if (text.starts_with(key) && empty != nullptr && *empty == true) continue;
      for (size_t at = text.find(mount); at != text.npos; at = text.find(mount, at)) {
        // The step must not pass for one without mounts in --cache-from.
        text.replace(at, text.find(' ', at) - at, "--mount");
      }
      *command = text;
    }
    history.push_back(std::move(entry));
  }
}

}  // namespace

Result<BuildPlan> plan_build(std::string_view dockerfile, const BuildInputs& inputs) {
  return plan_build(dockerfile, inputs, {});
}

Result<BuildPlan> plan_build(std::string_view dockerfile, const BuildInputs& inputs,
                             const CachedSteps& cached_steps) {
  return BuildPlanner(inputs, cached_steps).plan(dockerfile);
}

Result<std::string> finish_config(const std::string& config, const BuildVariables& labels,
                                  int64_t start_interval) {
  if (labels.empty() && start_interval == 0 && config.find(kKeyLabel) == config.npos) return config;
  boost::json::value parsed = SHOAL_TRY(parse_json(config));
  if (!parsed.is_object()) return internal_error("buildah wrote an invalid image configuration");
  boost::json::object& whole = parsed.get_object();
  for (const char* const part : {"config", "container_config"}) {
    object_member(object_member(whole, part), "Labels").erase(kKeyLabel);
  }
  boost::json::object& own = object_member(object_member(whole, "config"), "Labels");
  for (const auto& [name, value] : labels) own[name] = value;
  if (start_interval != 0) {
    object_member(object_member(whole, "config"), "Healthcheck")["StartInterval"] = start_interval;
  }
  if (boost::json::array* const history = whole["history"].if_array()) clean_history(*history);
  return boost::json::serialize(parsed);
}

std::string normalize_ignore_file(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  std::string out;
  for (const std::string_view line : split(text, '\n')) {
    const std::string_view pattern = trim_space(line);
    const size_t mark = pattern.starts_with('!') ? 1 : 0;
    out.append(mark, '!').append(trim_space(pattern.substr(mark))).append("\n");
  }
  return out;
}

}  // namespace shoal::worker

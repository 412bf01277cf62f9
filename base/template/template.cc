// Evaluates a parsed template.
#include "base/template/template.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/template/characters.h"
#include "base/template/lookup.h"
#include "base/template/parser.h"
#include "base/template/print.h"

namespace shoal::gotemplate {
namespace {

// A lookup searches the task's variables or files.
constexpr size_t kLookupSteps = 20;

struct Operand {
  // Points into the data or the tree without owning it, or shares a function's result.
  std::shared_ptr<const Value> value;
  // Any control character in the value was written by the template's author.
  bool trusted = false;

  static Operand borrow(const Value& value, bool trusted) {
    return {std::shared_ptr<const Value>(std::shared_ptr<const Value>(), &value), trusted};
  }
  static Operand own(Value value, bool trusted) {
    return {std::make_shared<const Value>(std::move(value)), trusted};
  }
  Operand part(const Value* inside) const {
    return {std::shared_ptr<const Value>(value, inside), trusted};
  }
};

// Estimates the memory that a value takes.
size_t bytes_of(const Value& value) {
  size_t bytes = sizeof(Value);
  if (const auto* text = value.as<std::string>()) return bytes + text->size();
  if (const auto* array = value.as_array()) {
    for (const Value& item : *array) bytes += bytes_of(item);
  } else if (const auto* object = value.as_object()) {
    for (const auto& [key, member] : *object) bytes += key.size() + bytes_of(member);
  }
  return bytes;
}

Value escaped_copy(const Value& value) {
  if (const auto* text = value.as<std::string>()) return escape_controls(*text);
  if (const auto* array = value.as_array()) {
    Value out = Value::array();
    for (const Value& item : *array) out.push(escaped_copy(item));
    return out;
  }
  if (const auto* object = value.as_object()) {
    Value out = Value::object({});
    for (const auto& [key, member] : *object) out.set(escape_controls(key), escaped_copy(member));
    return out;
  }
  return value;
}

class Execution {
 public:
  Execution(const Tree& tree, Budget& budget, Controls controls, const Lookup& lookup)
      : tree_(tree), budget_(budget), lookup_(lookup), escapes_(controls == Controls::kEscape) {}

  Result<std::string> run(const Value& data) {
    const Operand dot = Operand::borrow(data, false);
    // Each declaration assigns its variable before any use.
    variables_.assign(tree_.variables, dot);
    SHOAL_TRY(spend(budget_, tree_.variables));
    if (const Result<Flow> flow = run_list(tree_.nodes, dot); !flow) {
      return action_error(node_->text, node_->syntax_error.value_or(flow.error()));
    }
    return std::move(out_);
  }

 private:
  enum class Flow { kNext, kBreak, kContinue };

  Result<Flow> run_list(const std::vector<Node>& nodes, const Operand& dot);
  Result<Flow> run_node(const Node& node, const Operand& dot);
  Result<Flow> run_range(const Node& node, const Operand& items, const Operand& dot);
  Status print(const Node& node, const Operand& operand);
  Result<Operand> run_pipeline(const Pipeline& pipeline, const Operand& dot);
  Result<Operand> run_term(const Term& term, const Operand& dot);
  Result<Operand> run_function(const Function& function, std::span<const Term> terms,
                               const Operand* piped, const Operand& dot);
  Result<Operand> apply(const Function& function, std::vector<Operand>& arguments);

  const Tree& tree_;
  Budget& budget_;
  const Lookup& lookup_;
  const bool escapes_;
  std::vector<Operand> variables_;
  const Node* node_ = nullptr;  // the node that is running
  std::string out_;
};

Result<Execution::Flow> Execution::run_list(const std::vector<Node>& nodes, const Operand& dot) {
  for (const Node& node : nodes) {
    const Flow flow = SHOAL_TRY(run_node(node, dot));
    if (flow != Flow::kNext) return flow;
  }
  return Flow::kNext;
}

Result<Execution::Flow> Execution::run_node(const Node& node, const Operand& dot) {
  node_ = &node;
  if (node.kind == Node::Kind::kBreak) return Flow::kBreak;
  if (node.kind == Node::Kind::kContinue) return Flow::kContinue;
  if (node.kind == Node::Kind::kText) {
    SHOAL_TRY(spend(budget_, 1, node.text.size()));
    out_ += node.text;
    return Flow::kNext;
  }
  const Operand result = SHOAL_TRY(run_pipeline(node.pipeline, dot));
  if (node.kind == Node::Kind::kRange) return run_range(node, result, dot);
  if (node.kind == Node::Kind::kAction) {
    if (node.pipeline.variables.empty()) SHOAL_TRY(print(node, result));
    return Flow::kNext;
  }
  if (!is_true(*result.value)) return run_list(node.otherwise, dot);
  return run_list(node.body, node.kind == Node::Kind::kWith ? result : dot);
}

Result<Execution::Flow> Execution::run_range(const Node& node, const Operand& items,
                                             const Operand& dot) {
  const Value::Array* array = items.value->as_array();
  std::vector<const Value::Object::value_type*> members;
  size_t count = 0;
  if (array != nullptr) {
    count = array->size();
  } else if (const auto* object = items.value->as_object()) {
    count = object->size();
    SHOAL_TRY(spend(budget_, count));
    members = sorted_members(*object);
  } else if (const std::optional<int64_t> number = integer_of(*items.value)) {
    count = static_cast<size_t>(std::max<int64_t>(*number, 0));
  } else if (is_true(*items.value)) {
    // An empty value is no error, because `index` gives "" for any key of an empty map.
    return invalid_argument("range cannot iterate over type " + type_name(*items.value));
  }
  if (count == 0) return run_list(node.otherwise, dot);

  const std::vector<size_t>& variables = node.pipeline.variables;
  for (size_t i = 0; i < count; ++i) {
    node_ = &node;
    SHOAL_TRY(spend(budget_, 1, members.empty() ? 0 : members[i]->first.size()));
    const Operand key = Operand::own(
        members.empty() ? Value(static_cast<int64_t>(i)) : Value(members[i]->first), items.trusted);
    Operand item = key;
    if (array != nullptr) item = items.part(&(*array)[i]);
    if (!members.empty()) item = items.part(&members[i]->second);
    if (variables.size() == 2) variables_[variables[0]] = key;
    if (!variables.empty()) variables_[variables.back()] = item;
    if (SHOAL_TRY(run_list(node.body, item)) == Flow::kBreak) break;
  }
  return Flow::kNext;
}

Status Execution::print(const Node& node, const Operand& operand) {
  const Value& value = *operand.value;
  SHOAL_TRY(spend(budget_, 1, bytes_of(value)));
  std::string text;
  if (node.plain && tree_.dialect == Dialect::kFormat) {
    text = value.text();
  } else {
    text = value.is_null() ? "<no value>" : go_print(value);
  }
  if (escapes_ && !operand.trusted) text = escape_controls(text);
  out_ += text;
  return spend(budget_, 0, text.size());
}

Result<Operand> Execution::run_pipeline(const Pipeline& pipeline, const Operand& dot) {
  Operand result = dot;
  const Operand* piped = nullptr;
  for (const Command& command : pipeline.commands) {
    const Term& head = command[0];
    result = SHOAL_TRY(head.kind == Term::Kind::kFunction
                           ? run_function(*head.function, std::span(command).subspan(1), piped, dot)
                           : run_term(head, dot));
    piped = &result;
  }
  for (const size_t variable : pipeline.variables) variables_[variable] = result;
  return result;
}

Result<Operand> Execution::run_term(const Term& term, const Operand& dot) {
  SHOAL_TRY(spend(budget_, 1));
  if (term.kind == Term::Kind::kConstant) return Operand::borrow(term.constant, true);
  if (term.kind == Term::Kind::kFunction) {
    SHOAL_TRY(check_argument_count(*term.function, 0));
    return run_function(*term.function, {}, nullptr, dot);
  }
  Operand from = term.kind == Term::Kind::kVariable ? variables_[term.variable] : dot;
  if (term.kind == Term::Kind::kPipeline) from = SHOAL_TRY(run_pipeline(term.inner[0], dot));
  const bool in_condition = node_->kind == Node::Kind::kIf || node_->kind == Node::Kind::kWith;
  return from.part(
      SHOAL_TRY(select_fields(*from.value, term.fields, tree_.dialect, in_condition, budget_)));
}

Result<Operand> Execution::run_function(const Function& function, std::span<const Term> terms,
                                        const Operand* piped, const Operand& dot) {
  SHOAL_TRY(spend(budget_, 1));
  const bool is_or = function.kind == Function::Kind::kOr;
  const bool logical = is_or || function.kind == Function::Kind::kAnd;
  std::vector<Operand> arguments;
  for (const Term& term : terms) {
    arguments.push_back(SHOAL_TRY(run_term(term, dot)));
    if (logical && is_true(*arguments.back().value) == is_or) return arguments.back();
  }
  if (piped != nullptr) arguments.push_back(*piped);
  if (logical) return arguments.back();
  Result<Operand> result = apply(function, arguments);
  if (result) return result;
  return invalid_argument(std::string(function.name) + ": " + result.error().message);
}

Result<Operand> Execution::apply(const Function& function, std::vector<Operand>& arguments) {
  if (function.kind == Function::Kind::kIndex) {
    const Value* at = arguments[0].value.get();
    for (const Operand& key : std::span(arguments).subspan(1)) {
      at = SHOAL_TRY(select_index(*at, *key.value, budget_));
    }
    return arguments[0].part(at);
  }
  if (function.kind == Function::Kind::kLookup) {
    const auto* name = arguments[0].value->as<std::string>();
    if (name == nullptr) {
      return invalid_argument("expected a string, got " + type_name(*arguments[0].value));
    }
    SHOAL_TRY(spend(budget_, kLookupSteps, name->size()));
    std::string found = SHOAL_TRY(lookup_(function.name, *name));
    SHOAL_TRY(spend(budget_, 0, found.size()));
    return Operand::own(std::move(found), false);
  }
  std::vector<const Value*> values;
  bool trusted = true;
  for (Operand& argument : arguments) {
    SHOAL_TRY(spend(budget_, 0, bytes_of(*argument.value)));
    if (escapes_ && !argument.trusted && function.kind == Function::Kind::kFormats) {
      argument = Operand::own(escaped_copy(*argument.value), true);
    }
    trusted = trusted && argument.trusted;
    values.push_back(argument.value.get());
  }
  Value result = SHOAL_TRY(function.call({values, tree_.dialect, budget_.bytes}));
  SHOAL_TRY(spend(budget_, 0, bytes_of(result)));
  return Operand::own(std::move(result), trusted);
}

// Returns the first chain of fields in the pipeline, such as ".State.Status", or "".
std::string first_fields(const Pipeline& pipeline) {
  for (const Command& command : pipeline.commands) {
    for (const Term& term : command) {
      std::string fields = term.inner.empty() ? "" : first_fields(term.inner[0]);
      for (const std::string& field : term.fields) fields.append(".").append(field);
      if (!fields.empty()) return fields;
    }
  }
  return "";
}

}  // namespace

Result<Template> Template::parse(std::string_view source, Dialect dialect) {
  Tree tree = SHOAL_TRY(parse_tree(source, dialect));
  return Template(std::make_shared<const Tree>(std::move(tree)));
}

Result<std::string> Template::execute(const Value& data, Budget& budget, Controls controls,
                                      const Lookup& lookup) const {
  return Execution(*tree_, budget, controls, lookup).run(data);
}

std::string Template::outline() const {
  std::string out;
  for (const Node& node : tree_->nodes) {
    if (node.kind == Node::Kind::kText) {
      out += node.text;
    } else if (node.plain) {
      out += node.text.substr(2, node.text.size() - 4);
    } else if (node.kind != Node::Kind::kAction || node.pipeline.variables.empty()) {
      out += first_fields(node.pipeline);
    }
  }
  return out;
}

}  // namespace shoal::gotemplate

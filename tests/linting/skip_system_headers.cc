// This clang-tidy plugin keeps the checks out of system headers. clang-tidy 14 matches all of their
// declarations and then discards the findings, which takes most of its time.
#include <clang/AST/ASTConsumer.h>
#include <clang/AST/ASTContext.h>
#include <clang/Basic/SourceManager.h>
#include <clang/Frontend/FrontendPluginRegistry.h>

#include <memory>
#include <string>
#include <vector>

namespace shoal::testing {
namespace {

class ScopeLimiter : public clang::ASTConsumer {
 public:
  void HandleTranslationUnit(clang::ASTContext& context) override {
    std::vector<clang::Decl*> scope;
    for (clang::Decl* declaration : context.getTranslationUnitDecl()->decls()) {
      // A declaration that a macro such as TEST produces belongs to the file that uses the macro.
      if (!context.getSourceManager().isInSystemHeader(declaration->getLocation())) {
        scope.push_back(declaration);
      }
    }
    context.setTraversalScope(scope);
  }
};

class SkipSystemHeaders : public clang::PluginASTAction {
 protected:
  std::unique_ptr<clang::ASTConsumer> CreateASTConsumer(clang::CompilerInstance& /*compiler*/,
                                                        llvm::StringRef /*file*/) override {
    return std::make_unique<ScopeLimiter>();
  }
  bool ParseArgs(const clang::CompilerInstance& /*compiler*/,
                 const std::vector<std::string>& /*arguments*/) override {
    return true;
  }
  ActionType getActionType() override { return AddBeforeMainAction; }
};

const clang::FrontendPluginRegistry::Add<SkipSystemHeaders> kRegistration(
    "skip-system-headers", "Limits AST matchers to the project's declarations");

}  // namespace
}  // namespace shoal::testing

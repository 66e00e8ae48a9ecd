#include "rollcall/testing.hpp"
#include "test/system/virtual/story/stage.hpp"

#include <iostream>

namespace story {
namespace {

class virtual_stage final : public stage {
public:
  explicit virtual_stage(std::uint64_t seed)
      : net_(seed, 3, [this](caf::actor_system& system, const cluster_options& options) {
          const auto tell = [this](const std::string& line) { told.insert(line); };
          nodes_.insert_or_assign(options.node_name[0],
                                  story_node{system, options, link_grace, tell});
        }) {}
  ~virtual_stage() override {
    if (std::uncaught_exceptions() != 0) std::cerr << net_.trace();
  }

  void cut(char a, char b) override { net_.cut({&a, 1}, {&b, 1}); }
  void heal() override { net_.heal(); }
  void pause(char node, bool pauses) override {
    pauses ? net_.pause({&node, 1}) : net_.resume({&node, 1});
  }
  void crash(char node) override { net_.crash({&node, 1}); }
  void stop(char node) override { net_.stop({&node, 1}); }
  void start(char node) override { net_.start({&node, 1}); }
  void command(char node, const std::string& text) override { nodes_.at(node).obey(text); }

  bool wait(const std::function<bool()>& condition, millis limit) override {
    wait_began_ = net_.now();
    return net_.run_until(condition, limit);
  }
  bool took(millis least, millis most) const override {
    return net_.now() >= wait_began_ + least && net_.now() <= wait_began_ + most;
  }

private:
  std::map<char, story_node> nodes_;
  testing::cluster net_;
  millis wait_began_{0};
};

} // namespace

std::unique_ptr<stage> make_virtual_stage(std::uint64_t seed) {
  return std::make_unique<virtual_stage>(seed);
}

} // namespace story

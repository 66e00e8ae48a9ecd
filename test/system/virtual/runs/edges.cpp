// Presences at the edges of their node's limits. One step over a limit is rejected there, and what
// is accepted can be listed, followed, explained and asked on every node.
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

meta meta_with(std::size_t bytes, std::size_t depth) {
  meta_value nested = 1;
  for (std::size_t level = 1; level < depth; ++level) nested = meta_value::array(1, nested);
  const auto padded = [&](std::size_t length) {
    return meta{{"deep", nested}, {"pad", std::string(length, 'x')}};
  };
  // The length of the padding takes up to two more bytes.
  for (auto length = bytes - padded(0).bytes().size() - 2;; ++length)
    if (auto data = padded(length); !data.valid() || data.bytes().size() >= bytes) return data;
}

class edges : public workload {
public:
  using workload::workload;

  void act(process& home) override {
    const auto& most = home.lobby.options().limits;
    edge fresh{&home, std::string(most.max_topic_bytes, 't'),
               fmt::format("{:k<{}}", tracked_.size(), most.max_key_bytes),
               meta_with(most.max_meta_bytes, most.max_meta_depth),
               home.system.spawn([] { return caf::behavior{[](std::int32_t x) { return x; }}; })};
    run_.succeeds(home.lobby.track(fresh.actor, fresh.topic, fresh.key, fresh.data));
    tracked_.push_back(fresh);
    switch (random_.below(4)) {
    case 0:
      fresh.topic += 't';
      return expect_rejection(fresh, errc::bad_topic);
    case 1:
      fresh.key += 'k';
      return expect_rejection(fresh, errc::bad_key);
    case 2:
      fresh.data = meta_with(most.max_meta_bytes + 1, 1);
      return expect_rejection(fresh, errc::too_large);
    default:
      fresh.data = meta_with(most.max_meta_bytes, most.max_meta_depth + 1);
      return expect_rejection(fresh, errc::bad_meta);
    }
  }

  void check_at_rest() override {
    for (const auto& one : tracked_)
      if (!one.home->has_ended)
        for (const auto* const peer : run_.live()) check_on(peer->lobby, one);
  }

private:
  struct edge {
    const process* home;
    std::string topic;
    std::string key;
    meta data;
    caf::actor actor;
  };

  void expect_rejection(const edge& over, errc wanted) {
    const auto check = [&](const auto& result) {
      run_.require(!result && code_of(result.error()) == wanted,
                   "a presence over a limit has not failed with " + to_string(wanted));
    };
    const auto& [home, topic, key, data, actor] = over;
    switch (random_.below(5)) {
    case 0:
      return check(home->lobby.track(actor, topic, key, data));
    case 1:
      return check(home->lobby.claim(actor, topic, key, data));
    case 2:
      return check(home->lobby.track_many(actor, topic, {key}, data));
    case 3:
      return check(home->lobby.track_lease(topic, key, data, 1h));
    default:
      return check(home->lobby.update(actor, topic, key, data));
    }
  }

  void check_on(const tracker& lobby, const edge& one) {
    const auto listed = lobby.get_by_key(one.topic, one.key).to_vector();
    run_.require(listed.size() == 1 && listed[0].meta == one.data,
                 "a node lacks a presence that its peer has accepted");
    const auto question = caf::make_message(std::int32_t{1});
    run_.succeeds(lobby.why(one.topic, one.key));
    run_.succeeds(lobby.async(ask_msg{one.topic, one.key, question}).get());
    run_.succeeds(lobby.async(ask_any_msg{one.topic, question}).get());
    run_.succeeds(lobby.async(dispatch_key_msg{one.topic, one.key, question}).get());
    if (auto followed = lobby.subscribe(on_topic(one.topic), {}); run_.succeeds(followed))
      followed->cancel();
  }

  std::vector<edge> tracked_;
};

const bool has_edges = add_workload<edges>("edges");

} // namespace
} // namespace runs

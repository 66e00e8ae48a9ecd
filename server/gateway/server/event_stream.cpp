#include "gateway/server/event_stream.hpp"

#include "gateway/follow/followers.hpp"
#include "gateway/shell/presence_feed.hpp"

#include <boost/asio/write.hpp>
#include <fmt/format.h>

#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace rollcall::gateway {

namespace {

std::string event_stream_header(const beast::http::response_header<>& common, bool chunked) {
  std::string text = chunked ? "HTTP/1.1 200 OK\r\n" : "HTTP/1.0 200 OK\r\n";
  for (const auto& field : common)
    text += std::string(field.name_string()) + ": " + std::string(field.value()) + "\r\n";
  text += "Content-Type: text/event-stream; charset=utf-8\r\n"
          "Content-Security-Policy: default-src 'none'\r\n"
          "X-Accel-Buffering: no\r\n"; // Otherwise nginx holds events back until a buffer is full.
  // Without chunks, some clients return nothing until their own buffer is full.
  if (chunked) text += "Transfer-Encoding: chunked\r\n";
  return text + "\r\n";
}

class event_stream final : public stream_port, public std::enable_shared_from_this<event_stream> {
public:
  event_stream(core& c, net_stream stream, const beast::http::response_header<>& header)
      : core_(c),
        stream_(std::move(stream)),
        chunked_(header.version() >= 11),
        output_(event_stream_header(header, chunked_)) {
    core_.requests.insert(&stream_);
    ++core_.count.connections;
  }
  // NOLINTNEXTLINE(bugprone-exception-escape): std::bad_alloc only
  ~event_stream() override {
    core_.requests.erase(&stream_);
    --core_.count.connections;
    core_.streams->on_closed(id_, now());
  }

  void start(follow_request request, const grant& rights) {
    if (request.topics.is_prefix && core_.access.asks_joins(rights))
      reader_ = std::make_unique<grant>(rights);
    backend_ = request.backend;
    const auto opened_at = now(); // This notices a freeze.
    id_ = core_.streams->open(std::move(request), *this, opened_at, core_.env.wall_time(),
                              core_.env.frozen_time());
    core_.watch_streams();
    // The client has nothing more to send, so any result means that it is done.
    stream_.async_read_some(
        asio::buffer(input_),
        [self = shared_from_this()](boost::system::error_code, std::size_t) { self->finish(); });
  }

  std::size_t subscribe(const followed_topics& topics) override {
    auto* all = core_.streams.get();
    feed_.emplace(
        core_, topics, backend_, reader_.get(),
        presence_feed::receivers{
            [all, id = id_](std::uint32_t shard, event_text events) {
              all->on_state(id, shard, std::move(events), now());
            },
            [all, id = id_](event_text events) { all->on_changes(id, std::move(events), now()); },
            [all, id = id_] { all->on_gap(id, now()); },
            [all, id = id_](errc why) { all->on_refused(id, why, now()); },
            [all, id = id_](std::string_view error, std::string_view message) {
              all->on_failure(id, error, message, now());
            }});
    return topics.is_prefix ? core_.tracker.pool_size() : 1;
  }

  void unsubscribe() override { feed_.reset(); }

  void write(std::string text, bool last) override {
    if (chunked_)
      output_ += fmt::format("{:x}\r\n{}\r\n{}", text.size(), text, last ? "0\r\n\r\n" : "");
    else
      output_ += text;
    asio::async_write(
        stream_, asio::buffer(output_),
        [self = shared_from_this(), last](boost::system::error_code error, std::size_t) {
          if (error || last) return self->finish();
          self->output_.clear();
          self->core_.streams->on_written(self->id_, now());
        });
  }

  void cut() override { stream_.cut(); }

private:
  static instant now() { return process_clock::now(); }

  void finish() {
    feed_.reset();
    stream_.close();
    core_.streams->on_closed(id_, now());
  }

  core& core_;
  net_stream stream_;
  const bool chunked_;
  bool backend_ = false;
  std::unique_ptr<grant> reader_; ///< null unless `joins` decides on each topic of the stream
  std::string output_;            ///< what is being written; before the first write, the header
  std::array<char, 64> input_{};
  followers::id id_ = 0;
  std::optional<presence_feed> feed_;
};

} // namespace

void serve_event_stream(core& c, net_stream stream, const beast::http::response_header<>& header,
                        follow_request request, const grant& rights) {
  std::make_shared<event_stream>(c, std::move(stream), header)->start(std::move(request), rights);
}

} // namespace rollcall::gateway

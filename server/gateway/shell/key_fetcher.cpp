#include "gateway/shell/key_fetcher.hpp"

#include <utility>

namespace rollcall::gateway {

key_fetcher::key_fetcher(context& c, boost::asio::io_context& io, https_client client)
    : context_(c),
      io_(io),
      client_(std::move(client)),
      option_("--jwt-key-url \"" + c.options.jwt_key_url + "\""),
      timer_(c.real_timers) {}

std::expected<std::unique_ptr<key_fetcher>, problem>
key_fetcher::start(context& c, boost::asio::io_context& io) {
  const auto& options = c.options;
  auto client =
      https_client::make(parse_https_url(options.jwt_key_url).value(), options.jwt_ca_file);
  if (!client)
    return std::unexpected{problem{errc::bad_option, "--jwt-ca-file \"" + options.jwt_ca_file
                                                         + "\": " + client.error()}};
  auto self = std::make_unique<key_fetcher>(c, io, std::move(*client));
  self->schedule_.begin(c.real_now());
  const auto failure = self->take(self->client_.get_and_wait());
  if (failure && !failure->temporary)
    return std::unexpected{problem{errc::bad_option, self->option_ + ": " + failure->why}};
  self->conclude(failure);
  return self;
}

std::string key_fetcher::missing() const {
  // /ready needs no token, so the URL and the cause stay in the log.
  return has_keys_ ? "" : "the keys of --jwt-key-url have not arrived: see the log";
}

void key_fetcher::on_unknown_key() {
  schedule_.on_unknown_key();
  arm();
}

void key_fetcher::reload() {
  schedule_.on_reload();
  arm();
}

std::optional<fetch_failure> key_fetcher::take(https_client::result result) {
  auto read = result.and_then(read_key_response);
  if (!read) {
    if (read.error().withdraws_keys) published_.replace({});
    return std::move(read.error());
  }
  auto& fresh = *read;
  if (!fresh.key_doubt().empty() && fresh.key_doubt() != published_.keys().key_doubt())
    context_.warn(option_ + ": " + fresh.key_doubt());
  published_.replace(std::move(fresh));
  has_keys_ = true;
  return std::nullopt;
}

void key_fetcher::conclude(const std::optional<fetch_failure>& failure) {
  if (failure && failure->why != failure_)
    context_.warn(option_ + ": " + failure->why + ". The gateway keeps trying, and "
                  + (!has_keys_ ? "is not ready until it has the keys"
                     : published_.keys().has_public_keys()
                         ? "the previous keys stay in use"
                         : "rejects the provider's tokens, because all keys are withdrawn"));
  failure_ = failure ? failure->why : "";
  schedule_.end(!failure, context_.real_now(),
                failure ? failure->retry_after : std::chrono::seconds{});
  arm();
}

void key_fetcher::arm() {
  const auto due = schedule_.due();
  if (due == instant::max() || (timer_.pending() && timer_.due() == due)) return;
  timer_.set(due, [this] {
    schedule_.begin(context_.real_now());
    published_.begin_fetch();
    client_.get(io_, [this](https_client::result x) { conclude(take(std::move(x))); });
  });
}

} // namespace rollcall::gateway

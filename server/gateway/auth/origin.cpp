#include "gateway/auth/origin.hpp"

#include <boost/asio/ip/address.hpp>

#include <algorithm>
#include <cctype>

namespace rollcall::gateway {

namespace {

std::string lower(std::string_view x) {
  std::string out(x);
  for (auto& c : out) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return out;
}

/// Removes the default port of the scheme.
std::string plain_host(std::string host, bool encrypted) {
  const std::string port = encrypted ? ":443" : ":80";
  if (host.size() > port.size() && host.ends_with(port)) host.resize(host.size() - port.size());
  return host;
}

/// Returns an origin as browsers send it: in lower case, without the default port.
std::string plain_origin(std::string_view x) {
  const auto all = lower(x);
  const auto host = all.find("://");
  if (host == all.npos) return all;
  return all.substr(0, host + 3) + plain_host(all.substr(host + 3), all.starts_with("https:"));
}

bool cannot_be_rebound(std::string_view host) {
  std::string name;
  if (!host.empty() && host.front() == '[') {
    const auto end = host.find(']');
    if (end == std::string_view::npos) return false;
    name = std::string(host.substr(1, end - 1));
  } else {
    name = std::string(host.substr(0, host.rfind(':')));
  }
  if (name == "localhost") return true;
  boost::system::error_code error;
  boost::asio::ip::make_address(name, error);
  return !error;
}

} // namespace

bool origin_allowed(std::string_view origin, std::string_view host, bool encrypted,
                    const std::vector<std::string>& listed) {
  if (origin.empty()) return true;
  const auto given = plain_origin(origin);
  if (std::any_of(listed.begin(), listed.end(),
                  [&](const std::string& x) { return x == "*" || plain_origin(x) == given; }))
    return true;
  const std::string_view scheme = encrypted ? "https://" : "http://";
  if (!given.starts_with(scheme)) return false;
  const auto own = plain_host(lower(host), encrypted);
  return plain_host(given.substr(scheme.size()), encrypted) == own && cannot_be_rebound(own);
}

bool host_allowed(std::string_view host, const std::vector<std::string>& listed) {
  const auto own = lower(host);
  return cannot_be_rebound(own)
         || std::any_of(listed.begin(), listed.end(), [&](const std::string& x) {
              const auto listed_one = plain_origin(x);
              return x == "*" || listed_one == plain_origin("http://" + own)
                     || listed_one == plain_origin("https://" + own);
            });
}

std::string origin_problem(std::string_view x) {
  // Pages that were opened from a file, and some devices, send the last two.
  if (x == "*" || x == "null" || x == "file://") return {};
  const auto scheme = x.find("://");
  const auto host = scheme == x.npos ? std::string_view{} : x.substr(scheme + 3);
  if (host.find('*') != host.npos) return "name each host, or allow all origins with * alone";
  if (scheme == 0 || host.empty() || x.find_first_of(" \t,;\"'") != x.npos
      || host.find_first_of("/?#@\\") != host.npos)
    return "an origin must consist of scheme, host and port only, such as https://example.org";
  return {};
}

} // namespace rollcall::gateway

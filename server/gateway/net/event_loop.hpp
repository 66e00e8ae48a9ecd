// The types of Asio and Beast for what runs on one `io_context`, as a gateway does. The usual
// ones take any event loop, at the cost of time and of much more code.
#pragma once

#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/basic_stream_socket.hpp>
#include <boost/asio/basic_waitable_timer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/basic_stream.hpp>

#include <chrono>

namespace rollcall::gateway {

using event_loop = boost::asio::io_context::executor_type;
using real_timer = boost::asio::basic_waitable_timer<
    std::chrono::steady_clock, boost::asio::wait_traits<std::chrono::steady_clock>, event_loop>;
using tcp_acceptor = boost::asio::basic_socket_acceptor<boost::asio::ip::tcp, event_loop>;
using tcp_socket = boost::asio::basic_stream_socket<boost::asio::ip::tcp, event_loop>;

} // namespace rollcall::gateway

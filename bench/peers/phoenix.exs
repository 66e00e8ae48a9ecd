# Gives Phoenix.Tracker the work of rollcall's benchmarks, and prints "NAME VALUE" for each result.
# bench/record runs it as a named node, with a compiled phoenix_pubsub in the code path.

{:module, _, handler_code, _} =
  defmodule Bench.Handler do
    use Phoenix.Tracker

    def start_pubsub do
      {:ok, groups} = Phoenix.PubSub.Application.start(:normal, [])
      {:ok, pubsub} = Supervisor.start_link([{Phoenix.PubSub, name: :bus}], strategy: :one_for_one)
      Enum.each([groups, pubsub], &Process.unlink/1)
    end

    def start_tracker(name, observer, options) do
      {:ok, pid} = Phoenix.Tracker.start_link(__MODULE__, observer, [name: name, pubsub_server: :bus] ++ options)
      Process.unlink(pid)
      pid
    end

    def init(observer), do: {:ok, observer}

    def handle_diff(_, nil), do: {:ok, nil}

    def handle_diff(diff, observer) do
      now = System.os_time(:nanosecond)
      for {topic, {joins, _}} <- diff, {_, meta} <- joins, do: send(observer, {topic, now - meta.sent})
      {:ok, observer}
    end
  end

defmodule Bench do
  alias Bench.Handler
  alias Phoenix.Tracker
  alias Phoenix.Tracker.State

  @meta %{name: "ada", status: "online"}

  defp key(n), do: "k" <> String.pad_leading("#{n}", 9, "0")
  defp report(name, value), do: IO.puts("#{name} #{value}")
  defp median(values), do: values |> Enum.sort() |> Enum.at(div(length(values), 2))
  defp nanoseconds(work), do: elem(:timer.tc(work), 0) * 1000

  # Tracks each owner with 64 callers, and returns how long that took.
  defp fill(tracker, owners) do
    shares = Enum.chunk_every(owners, ceil(length(owners) / 64))
    track = fn {pid, key} -> {:ok, _} = Tracker.track(tracker, pid, "lobby", key, @meta) end

    nanoseconds(fn ->
      shares |> Enum.map(&Task.async(fn -> Enum.each(&1, track) end)) |> Task.await_many(:infinity)
    end)
  end

  defp with_tracker(name, count, measure) do
    supervisor = Handler.start_tracker(name, nil, [])
    measure.(for n <- 1..count, do: {spawn(fn -> Process.sleep(:infinity) end), key(n)})
    Supervisor.stop(supervisor)
  end

  def writes do
    with_tracker(:writes, 100_000, fn owners ->
      before = :erlang.memory(:ets)
      report("track_ns", fill(:writes, owners) / 100_000)
      report("bytes", (:erlang.memory(:ets) - before) / 100_000)
    end)
  end

  # Decodes deltas of 100 joins, and merges them into a copy that holds `size` presences.
  def merges(size) do
    change = fn owner, numbers, how -> Enum.reduce(numbers, State.reset_delta(owner), how) end
    join = &State.join(&2, :c.pid(0, rem(&1, 32_768), div(&1, 32_768)), "lobby", key(&1), @meta)
    leave = &State.leave(&2, :c.pid(0, rem(&1, 32_768), div(&1, 32_768)), "lobby", key(&1))
    owner = change.(State.new({:a, 1}, :"owner#{size}"), 1..size, join)
    {copy, _, _} = State.replica_up(State.new({:b, 1}, :"copy#{size}"), {:a, 1})
    {copy, _, []} = State.merge(copy, owner.delta)

    {times, _} =
      Enum.map_reduce(1..9, {owner, copy}, fn _, {owner, copy} ->
        numbers = Enum.take_random(1..size, 100)
        owner = change.(owner, numbers, leave)
        {copy, [], _} = State.merge(State.reset_delta(copy), owner.delta)
        owner = change.(owner, numbers, join)
        frame = :erlang.term_to_binary(owner.delta)
        {time, {copy, joins, []}} = :timer.tc(fn -> State.merge(copy, :erlang.binary_to_term(frame)) end)
        100 = length(joins)
        {time * 1000, {owner, copy}}
      end)

    report("merge_#{size}_ns", median(times))
  end

  # From `track` here to `handle_diff` on the other node, at about 50 joins per second.
  def delay(other, period) do
    name = :"delay#{period}"
    options = [broadcast_period: period, down_period: 30_000]
    Handler.start_tracker(name, nil, options)
    :erpc.call(other, Handler, :start_tracker, [name, self(), options])

    measure = fn topic, count ->
      for n <- 1..count do
        {:ok, _} = Tracker.track(name, self(), topic, key(n), %{sent: System.os_time(:nanosecond)})
        Process.sleep(Enum.random(10..28))
      end

      for _ <- 1..count do
        receive do
          {^topic, delay} -> delay
        after
          60_000 -> raise "a join did not reach the other node"
        end
      end
    end

    measure.("warm-up", 10)
    report("delay_#{period}_ns", median(measure.("lobby", 225)))
  end
end

Bench.Handler.start_pubsub()
# Each part gets a process of its own, so that it does not collect the garbage of another.
alone = fn work -> work |> Task.async() |> Task.await(:infinity) end
alone.(&Bench.writes/0)
for size <- [1_000, 10_000, 100_000], do: alone.(fn -> Bench.merges(size) end)

{:ok, _, other} = :peer.start_link(%{name: :other, host: ~c"127.0.0.1", args: [~c"-pa" | :code.get_path()]})
{:ok, _} = :erpc.call(other, :application, :ensure_all_started, [:logger])
{:module, _} = :erpc.call(other, :code, :load_binary, [Bench.Handler, ~c"phoenix.exs", handler_code])
:erpc.call(other, Bench.Handler, :start_pubsub, [])
for period <- [1500, 10], do: Bench.delay(other, period)

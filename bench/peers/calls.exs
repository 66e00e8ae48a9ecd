# Gives Phoenix.Tracker the work of rollcall_call_bench, and prints its rows with the interface `phoenix`.
#
#     elixir -pa EBIN calls.exs MILLISECONDS_PER_ROW REGEX_OF_ROWS

defmodule Calls do
  use Phoenix.Tracker
  alias Phoenix.Tracker

  @meta %{name: "ada", status: "online"}
  @sizes [20, 1000, 10_000]
  @writable 10

  def init(state), do: {:ok, state}
  def handle_diff(_, state), do: {:ok, state}

  defp read([_ | _] = list), do: Enum.each(list, fn {_, %{status: <<_, _::binary>>}} -> :ok end)

  defp fill(size) do
    members =
      for n <- 0..(size - 1) do
        {pid, key} = {spawn(fn -> Process.sleep(:infinity) end), "k" <> String.pad_leading("#{n}", 9, "0")}
        {:ok, _} = Tracker.track(:lobby, pid, "room:#{size}", key, @meta)
        {pid, key}
      end

    # A persistent term is not copied to each caller, whose garbage collections would then be slow.
    :persistent_term.put(size, {"room:#{size}", List.to_tuple(members)})
  end

  defp call("list" <> _, {topic, _}, _, _), do: read(Tracker.list(:lobby, topic))

  defp call("get_by_key", {topic, members}, id, n) do
    {_, key} = elem(members, rem(id + n * 7919, tuple_size(members)))
    read(Tracker.get_by_key(:lobby, topic, key))
  end

  # The owner has another presence. So it keeps its link, as it keeps its monitor in rollcall.
  defp call("track", {topic, _}, id, n) do
    {_, members} = :persistent_term.get(List.last(@sizes))
    {{pid, _}, key} = {elem(members, id), "caller#{id}"}

    if rem(n, 2) == 0,
      do: {:ok, _} = Tracker.track(:lobby, pid, topic, key, @meta),
      else: :ok = Tracker.untrack(:lobby, pid, topic, key)
  end

  defp call("update", {topic, members}, id, n) do
    {pid, key} = elem(members, rem(id + n, @writable))
    {:ok, _} = Tracker.update(:lobby, pid, topic, key, @meta)
  end

  # Returns the number of calls.
  defp repeat(is_over, work, n \\ 0) do
    work.(n)
    if rem(n, 2) == 1 and :atomics.get(is_over, 1) == 1, do: n + 1, else: repeat(is_over, work, n + 1)
  end

  defp change_each_millisecond(is_over, room) do
    began = System.monotonic_time(:millisecond)

    repeat(is_over, fn n ->
      call("update", room, 0, 0)
      if (early = began + n + 1 - System.monotonic_time(:millisecond)) > 0, do: Process.sleep(early)
    end)
  end

  defp measure(name, operation, callers, room, duration) do
    {cpu_before, _} = :erlang.statistics(:runtime)
    is_over = :atomics.new(1, [])
    changes = for "list_changing" <- [operation], do: Task.async(fn -> change_each_millisecond(is_over, room) end)

    {microseconds, counts} =
      :timer.tc(fn ->
        all = for id <- 0..(callers - 1), do: Task.async(fn -> repeat(is_over, &call(operation, room, id, &1)) end)
        Process.sleep(duration)
        :atomics.put(is_over, 1, 1)
        Task.await_many(all, :infinity)
      end)

    Task.await_many(changes, :infinity)
    {cpu_after, _} = :erlang.statistics(:runtime)
    IO.puts("#{name}/ns #{round(microseconds * 1000 / Enum.sum(counts))}")
    IO.puts("#{name}/cpu_ns #{round((cpu_after - cpu_before) * 1_000_000 / Enum.sum(counts))}")
  end

  def run([duration, rows]) do
    {:ok, _} = Phoenix.PubSub.Application.start(:normal, [])
    {:ok, _} = Supervisor.start_link([{Phoenix.PubSub, name: :bus}], strategy: :one_for_one)
    {:ok, _} = Tracker.start_link(__MODULE__, nil, name: :lobby, pubsub_server: :bus)
    Enum.each(@sizes, &fill/1)
    # Reads are slower while a delta waits for its broadcast. So they wait for it, and precede the changes.
    Process.sleep(2000)

    for operation <- ~w(list get_by_key list_changing track update), size <- @sizes, callers <- [1, 64] do
      name = "#{operation}/phoenix/#{callers}/#{size}"

      if name =~ ~r/^(#{rows})$/,
        do: measure(name, operation, callers, :persistent_term.get(size), String.to_integer(duration))
    end
  end
end

Calls.run(System.argv())

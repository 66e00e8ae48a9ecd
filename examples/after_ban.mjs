// Lets a page join again when its user's ban ends, with phoenix.js or supabase-js. These functions also try once a minute,
// in case the ban is lifted. `setUp` adds your callbacks to each new channel.
const afterBan = (ban, retry) => setTimeout(retry, Math.min(Math.max(ban.expires - Date.now(), 3000), 60_000))

export function stayWithPhoenix(socket, topic, setUp) {
  const channel = socket.channel(topic)
  channel.onClose(why => why?.reason === "banned" && afterBan(why, () => {
    socket.connect() // A ban from all topics has closed the connection.
    stayWithPhoenix(socket, topic, setUp)
  }))
  setUp(channel)
  channel.join()
}

export function stayWithSupabase(supabase, name, setUp) {
  const channel = supabase.channel(name)
  channel.on("system", {}, why => why.reason === "banned" && afterBan(why, () => stayWithSupabase(supabase, name, setUp)))
  setUp(channel)
  channel.subscribe(status => status === "SUBSCRIBED" && channel.track({}))
}

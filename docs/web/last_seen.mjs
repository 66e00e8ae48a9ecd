// Records when each user was last online. Replace load, checkpoint and save with calls to your database.
const load = async () => [new Set(), 0] // the keys that are saved as online, and the last checkpoint
const checkpoint = async _known => {}
const save = async (key, lastSeen) => console.log(JSON.stringify([key, lastSeen])) // null means online

async function* events() {
  for (;; await new Promise(resume => setTimeout(resume, 1000))) {
    const url = "http://127.0.0.1:4000/api/changes?topic=online" // append a fresh backend token
    const request = new AbortController(), watchdog = setTimeout(() => request.abort(), 45_000)
    try {
      const response = await fetch(url, { signal: request.signal })
      if (!response.ok) throw new Error(await response.text())
      let rest = ""
      for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
        watchdog.refresh()
        const lines = (rest + text).split("\n")
        rest = lines.pop()
        for (const line of lines) if (line.startsWith("data:")) yield JSON.parse(line.slice(5))
      }
    } catch ({ message }) {
      request.abort()
      yield { event: "end", message }
    }
    clearTimeout(watchdog)
  }
}

let [online, known] = await load(), present
for await (const { event, time, key, first, last, message } of events()) {
  if (event === "end") { console.error(message); present = null }
  if (event === "reset") present = new Set()
  if (event === "present") present.add(key)
  if (event === "synced") {
    for (const user of online) if (!present.has(user)) await save(user, known)
    for (const user of present) if (!online.has(user)) await save(user, null)
    online = present
  }
  if (first) { online.add(key); await save(key, null) }
  if (last) { online.delete(key); await save(key, time) }
  if (online === present) await checkpoint(known = time)
}

// For a backend: returns the keys of a topic, page by page.
export async function whoIsOnline(topic) {
  const url = new URL(`http://127.0.0.1:4000/api/topics/${encodeURIComponent(topic)}`), users = new Set()
  for (;;) {
    const response = await fetch(url, { signal: AbortSignal.timeout(10_000) })
    if (!response.ok) throw new Error(await response.text())
    const { presences, next } = await response.json()
    for (const { key } of presences) users.add(key)
    if (next === null) return users
    url.searchParams.set("after", next)
  }
}

// Returns true if the user is in the topic already, or if it has fewer users than `seats`.
export async function mayEnter(topic, user, seats) {
  const users = await whoIsOnline(topic)
  return users.has(user) || users.size < seats
}

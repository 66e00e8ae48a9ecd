// Keeps a device listed by renewing its lease over HTTP. Copy the function into your program:
//
//     stayPresent(gatewayUrl, "devices", { key: "pump", meta: { on: true } })
export async function stayPresent(url, topic, presence) { // presence: { key, meta }
  const send = (method, path, body) =>
    fetch(url + path, { method, body: JSON.stringify(body), signal: AbortSignal.timeout(10_000) })
  let lease = null
  for (;;) {
    let pause = 1000 // after an error or a warning
    try {
      const response = lease
        ? await send("PUT", `/api/leases/${lease}`)
        : await send("POST", `/api/topics/${encodeURIComponent(topic)}/presences`, { ...presence, ttl: "60s" })
      const body = await response.json()
      if (body.error === "no_such_lease") { lease = null; continue }
      if (body.error === "banned") pause = 60_000
      if (response.ok) lease = body.lease
      if (response.ok && !body.warning) pause = 20_000 // a third of the ttl
      else console.error(body.message ?? body.warning)
    } catch (error) { // the gateway cannot be reached
      console.error(error.message)
    }
    await new Promise(resolve => setTimeout(resolve, pause))
  }
}

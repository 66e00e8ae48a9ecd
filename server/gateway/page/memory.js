// The user's name and room outlast a reload. A new tab begins with the ones that were chosen last.

const stores = ["sessionStorage", "localStorage"];
const keyOf = (what) => `rollcall ${location.pathname} ${what}`; // One host may serve several clusters.

export function recall(what) {
  try {
    return stores.map((x) => window[x].getItem(keyOf(what))).find(Boolean);
  } catch { // The browser blocks storage.
    return undefined;
  }
}

export function remember(what, value) {
  try {
    for (const x of stores) window[x].setItem(keyOf(what), value);
  } catch { /* The page works without it. */ }
}

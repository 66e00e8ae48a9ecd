// Turns the reader's text into a query for Lunr, which would take the punctuation in `--seed` or
// `tracker::stop` for operators. The theme searches for the last word as a prefix. Whole words get more
// weight, because a rare name such as `tracks_refused` would otherwise outrank `track`.
document.getElementById("__search").transform = text => {
  const words = text.match(/[\p{L}\d_]+/gu) ?? []
  return [...words.map(word => `${word}^100`), ...words.slice(-1)].join(" ")
}

// Everything that comes from outside becomes text, never markup.
export const element = (tag, className, text) => {
  const x = document.createElement(tag);
  if (className) x.className = className;
  if (text !== undefined) x.textContent = text;
  return x;
};

export const setText = (x, text) => { if (x.textContent !== text) x.textContent = text; };
export const setClass = (x, name) => { if (x.className !== name) x.className = name; };

// Rows are kept while their list changes: else a click, the focus, or the place where a screen
// reader reads would be lost each time. `draw(row, data)` fills a row that may be new.
export class Rows {
  constructor(list, make, draw) { Object.assign(this, { list, make, draw, rows: new Map() }); }

  // `all`: pairs of key and data, in order.
  show(all) {
    const wanted = new Set(all.map(([key]) => key));
    for (const [key, { item }] of this.rows) {
      if (wanted.has(key)) continue;
      item.remove();
      this.rows.delete(key);
    }
    all.forEach(([key, data], i) => {
      let row = this.rows.get(key);
      if (!row) this.rows.set(key, row = this.make(key));
      this.draw(row, data);
      if (this.list.children[i] !== row.item) this.list.insertBefore(row.item, this.list.children[i] ?? null);
    });
  }
}

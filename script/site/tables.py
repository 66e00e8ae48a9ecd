"""Adds to the HTML of tables what Markdown cannot express."""

import html
import itertools
import re


def plain(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<.*?>", "", markup)).split())


def with_column_names(page: str) -> str:
    """Gives each cell the heading of its column, which style.css shows on narrow screens."""
    def label(table: re.Match[str]) -> str:
        names = itertools.cycle(re.findall(r"<th\b.*?>(.*?)</th>", table[0]))
        return re.sub(r"<td\b", lambda _: f'<td data-column="{html.escape(plain(next(names)))}"', table[0])

    return re.sub(r"(?s)<table>\s*<thead>.*?</table>", label, page)


def with_option_anchors(page: str) -> tuple[str, dict[str, str]]:
    """Makes each option the anchor of its first row. Also returns the text of that row by option."""
    rows: dict[str, str] = {}

    def anchor(row: re.Match[str]) -> str:
        if row["option"] in rows:
            return row[0]
        rows[row["option"]] = plain(row["cells"])
        return f'<tr id="{row["option"]}">{row["cells"]}</tr>'

    return re.sub(r"(?s)<tr>(?P<cells>\s*<td[^>]*><code>(?P<option>--[\w-]+).*?)</tr>", anchor, page), rows

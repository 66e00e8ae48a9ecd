"""Turns Doxygen's XML into a Markdown page for each public header, so that the site's search finds every name."""

import html
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import takewhile
from pathlib import Path
from xml.etree.ElementTree import Element, parse


def text_of(node: Element | None) -> str:
    return "" if node is None else "".join(node.itertext())


def prose(node: Element) -> str:
    """Returns a part of a comment as Markdown."""
    def plain(text: str | None) -> str:
        return re.sub(r"[*\[]", r"\\\g<0>", html.escape(text or "", quote=False))

    if node.tag == "computeroutput":
        return f"`{text_of(node)}`"
    if node.tag == "verbatim":
        return f"\n\n```cpp\n{text_of(node).rstrip()}\n```\n\n"
    if node.tag == "ndash":
        return "--"
    text = (plain(node.text) + "".join(prose(x) + plain(x.tail) for x in node)).strip()
    return {"para": "{}\n\n", "itemizedlist": "\n\n{}\n\n", "listitem": "- {}\n"}.get(node.tag, "{}").format(text)


def comment(node: Element) -> str:
    return "\n\n".join(prose(x) for x in node if x.tag in ("briefdescription", "detaileddescription")).strip()


def template(node: Element) -> str:
    parameters = [f"{text_of(x.find('type'))} {text_of(x.find('declname'))}".strip()
                  + "".join(f" = {text_of(value)}" for value in x.findall("defval"))
                  for x in node.findall("templateparamlist/param")]
    return ((f"template <{', '.join(parameters)}>\n" if parameters else "")
            + "".join(f"requires {text_of(x).strip()}\n" for x in node.findall("requiresclause")))


def declaration(member: Element) -> str:
    name, result, arguments, value = (text_of(member.find(x)) for x in ("name", "type", "argsstring", "initializer"))
    if member.get("kind") == "enum":
        return f"enum {'class ' if member.get('strong') == 'yes' else ''}{name}{f' : {result}' if result else ''};"
    if member.get("kind") == "typedef":
        return f"{template(member)}using {name} = {result}{arguments};"
    words = [x for x in ("static", "explicit") if member.get(x) == "yes"]
    words += ["virtual"] if member.get("virt", "non-virtual") != "non-virtual" else []
    words += [result, name + arguments + (" " if value.startswith("=") else "") + value]
    return template(member) + " ".join(filter(None, words)) + ";"


def entry(code: str, node: Element) -> str:
    code = re.sub(r"(?<=\w<) | (?=>)", "", code)  # Doxygen pads template arguments.
    values = "".join(f"- `{x.findtext('name')}` {comment(x)}\n" for x in node.findall("enumvalue"))
    return f"```{{ .cpp .signature }}\n{code}\n```\n\n{comment(node)}\n\n{values}\n"


def location(node: Element) -> tuple[str, int]:
    place = node.findall("location")[0].attrib
    return Path(place["file"]).name, int(place.get("line", 0))


def lines_above(node: Element) -> list[str]:
    place = node.findall("location")[0].attrib
    line = int(place.get("line", 0)) - 1  # The filter in Doxyfile inserts a line.
    return [x.strip() for x in Path(place["file"]).read_text(encoding="utf-8").splitlines()[:max(line - 1, 0)]]


def note_of(lines: Iterable[str]) -> str:
    """Returns the `//` comments among the lines as Markdown. They describe several names, and Doxygen drops them."""
    text = "".join(x[3:] + "\n" for x in lines if re.match(r"//( (?!NOLINT)|$)", x))
    text = re.sub(r"(?m)^-- (.)(.*?)[ -]*$", lambda x: f"**{x[1].upper()}{x[2]}**\n", text)
    return "".join(f"> {x}\n" for x in text.splitlines())


def note_above(node: Element) -> str:
    """Returns the note between the previous declaration and this one."""
    boundary = re.compile(r"^#|^[A-Z_]+\(|[;{}:]\s*$")  # a directive, a macro, or the end of a statement
    gap = takewhile(lambda x: not boundary.search(x.partition("//")[0]), reversed(lines_above(node)))
    return note_of(reversed(list(gap)))


def note_about(member: Element) -> str:
    """Returns the note at the head of a function's group if it names the function, since a search leads past it."""
    heads = re.findall(r"(?m)^// -- .*\n((?:// .*\n)*)", "\n".join(lines_above(member)))
    is_named = member.get("kind") == "function" and heads and f"`{member.findtext('name')}`" in heads[-1]
    return note_of(heads[-1].splitlines()) if is_named else ""


def sections(compound: Element) -> Iterator[tuple[Element, str, str, str]]:
    """Yields the node, the preceding note, the heading and the text of each name in a header, namespace or class."""
    kind, name = compound.get("kind"), text_of(compound.find("compoundname"))
    members = [x for x in compound.iter("memberdef") if x.get("prot") != "private"
               and (x.get("kind") != "friend" or x.findtext("argsstring"))]
    if kind == "file":
        yield compound, "", f"# {name}", f"`#include <rollcall/{name}>`\n\n{comment(compound)}"
    elif kind in ("class", "struct") and compound.get("prot") != "private":
        bases = ", ".join(f"{x.get('prot')} {x.text}" for x in compound.findall("basecompoundref"))
        yield (compound, note_above(compound), f"## `{name.removeprefix('rollcall::')}`",
               entry(f"{template(compound)}{kind} {name}{f' : {bases}' if bases else ''}", compound))
    elif kind != "namespace":
        return
    has_headings = any(x.get("kind") == "function" or comment(x) for x in members)  # not for a plain record
    for member in sorted(members, key=location) if kind != "file" else []:
        title = f"{name}::{member.findtext('name')}".removeprefix("rollcall::")
        text = entry(declaration(member), member) + note_about(member)
        if kind == "namespace":
            yield member, note_above(member), f"## `{title}`", text
        else:
            yield compound, note_above(member), f"### `{title}`" if has_headings else "", text


def header_pages(xml: Path) -> dict[str, str]:
    """Returns the page of each header by the header's name. Names keep their order, and overloads share a heading."""
    found = [x for file in sorted(xml.glob("*.xml")) for compound in parse(file).findall("compounddef")
             for x in sections(compound)]
    pages: dict[str, str] = defaultdict(str)
    previous = ""
    for node, note, heading, text in sorted(found, key=lambda x: location(x[0])):
        if note:
            pages[location(node)[0]] += f"---\n\n{note}\n"
        pages[location(node)[0]] += f"{heading if heading != previous else ''}\n\n{text}\n\n"
        previous = heading
    # Declarations without comments share a block.
    seam = re.compile(r";\n```\s+```\{.*\}\n(?=[^`]*```\s+(?:```|#|\Z))")
    return {name: seam.sub(";\n", text) for name, text in pages.items()}

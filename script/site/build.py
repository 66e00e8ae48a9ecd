"""Builds the site for script/docs. docs/README.md is its table of contents.

The pages are written to be read in the repository. So each file or directory that they link to becomes a page, too.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from headers import header_pages
from tables import with_column_names, with_option_anchors

HERE, BUILD = Path("script/site"), Path("build/docs")
SOURCE, SITE = BUILD / "source", BUILD / "html"
INDEX = Path("docs/README.md")
HEADERS = {x.name: x for project in (".", "server") for x in Path(project, "include/rollcall").glob("*.hpp")}
OPTIONS = "docs/reference/options.html"
IMAGES = (".png", ".svg")
# Code comes first, so that nothing in it is taken for a link.
CODE_OR_LINK = re.compile(r'(?s)```.*?```|`[^`\n]*`|(\]\(|src="|srcset=")(?!https?:)([^)"#\s]+)')


def target_of(page: Path, link: str) -> Path:
    return Path(os.path.normpath(page.parent / link))


def page_of(file: Path) -> Path:
    if file.is_dir():
        return file / "README.md"
    return file if file.suffix in (".md", *IMAGES) else Path(f"{file}.md")


def markdown_of(file: Path) -> str:
    if not page_of(file).exists():
        if file.is_dir():
            return f"# {file}\n\n" + "".join(f"- [{x.name}]({x.name})\n" for x in sorted(file.iterdir()) if x.is_file())
        return f"# {file}\n\n```{file.suffix[1:]}\n{file.read_text(encoding='utf-8')}```\n"
    text = re.sub(r"(?m)^<!--.*-->$", "", page_of(file).read_text(encoding="utf-8"))
    if not Path("server").exists():  # The library can be used without it.
        text = re.sub(r"\[([^]]*)\]\((?:\.\./)*server/[^)]*\)", r"\1", text)
    # Unlike GitHub, MkDocs needs an empty line between a heading or a sentence and its table or list.
    return re.sub(r"(?m)^(#+ .*\n|\w.*:\n)(?=[|-] )", r"\1\n", text)


def stage(file: Path, generated: dict[Path, str]) -> None:
    """Writes the page of a file, and those of all files that it links to."""
    page = page_of(file)
    copy = SOURCE / page
    if copy.exists():
        return
    copy.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix in IMAGES:
        shutil.copy(file, copy)
        return
    copy.touch()  # Pages link to each other.

    def follow(found: re.Match[str]) -> str:
        if not found[1]:
            return found[0]
        target = target_of(page, found[2])
        if not target.exists() or target.is_absolute() or ".." in target.parts:
            sys.exit(f"{file}: the repository has no {found[2]}")
        stage(target, generated)
        return found[1] + os.path.relpath(page_of(target), page.parent)

    copy.write_text(generated.get(file) or CODE_OR_LINK.sub(follow, markdown_of(file)), encoding="utf-8")


def contents() -> dict[str, dict[str, Path]]:
    """Returns the titles and files of the index by part."""
    parts = f"Start\n[Overview](../README.md) [Contents](README.md) {INDEX.read_text(encoding='utf-8')}".split("\n## ")
    return {part.partition("\n")[0]: {title: target_of(INDEX, link)
                                      for title, link in re.findall(r"\[(.*?)\]\((.*?)\)", part)} for part in parts}


def finish_tables() -> list[dict[str, str]]:
    """Returns a search entry for each option, because MkDocs has only one for a whole section."""
    for page in SITE.rglob("*.html"):
        page.write_text(with_column_names(page.read_text(encoding="utf-8")), encoding="utf-8")
    text, rows = with_option_anchors((SITE / OPTIONS).read_text(encoding="utf-8"))
    (SITE / OPTIONS).write_text(text, encoding="utf-8")
    return [{"location": f"{OPTIONS}#{option}", "title": option, "text": row} for option, row in rows.items()]


def finish_search(listed: set[Path], options: list[dict[str, str]]) -> None:
    """Adds the options, and keeps linked source files and notes for contributors out of the results."""
    wanted = {re.sub(r"\.md$", ".html", str(page_of(x)).replace("README.md", "index.md")) for x in listed}
    file = SITE / "search/search_index.json"
    index = json.loads(file.read_bytes())
    index["docs"] = [x for x in index["docs"] if x["location"].partition("#")[0] in wanted] + options
    file.write_text(json.dumps(index), encoding="utf-8")


def broken_anchors() -> Iterator[str]:
    """MkDocs checks only that the file of a link exists."""
    pages = {x: x.read_text(encoding="utf-8") for x in SITE.rglob("*.html")}
    for page, text in pages.items():
        for link, anchor in set(re.findall(r'<a href="([^":#]*)#([^"]+)"', text)):
            if f'id="{anchor}"' not in pages.get(target_of(page, link or page.name), ""):
                yield f"{page}: there is no {link}#{anchor}"


def main(url: str) -> None:
    generated = {HEADERS[name]: text for name, text in header_pages(BUILD / "xml").items()}
    parts = contents() | {"C++ headers": {x.name: x for x in generated}}
    listed = {file for part in parts.values() for file in part.values()}
    if missing := sorted(map(str, set(INDEX.parent.rglob("*.md")) - listed)):
        sys.exit(f"{INDEX} must list {', '.join(missing)}")
    for file in (INDEX, *sorted(listed)):
        stage(file, generated)
    navigation = [{name: [{title: str(page_of(file))} for title, file in part.items()]} for name, part in parts.items()]
    settings = BUILD / "mkdocs.yml"
    settings.write_text(json.dumps({"INHERIT": str((HERE / "mkdocs.yml").resolve()), "nav": navigation,
                                    "theme": {"custom_dir": str((HERE / "theme").resolve())}, "site_url": url,
                                    "docs_dir": SOURCE.name, "site_dir": SITE.name}), encoding="utf-8")
    # With --quiet, MkDocs would not count its warnings.
    built = subprocess.run(["mkdocs", "build", "--strict", "-f", settings], capture_output=True, text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.stdout + built.stderr)
    finish_search(listed, finish_tables())
    if faults := sorted(broken_anchors()):
        sys.exit("\n".join(faults))


if __name__ == "__main__":
    main(sys.argv[1])

"""MkDocs hooks that build a site from Markdown which is written to be read on GitHub.

They add the pages at the top of the source tree, adapt the links that leave docs/, rank the
search and make it work without a server. MkDocs calls the functions whose names begin with on_.
"""
import itertools
import json
import logging
import os
import re
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
TOP_PAGES = {ROOT / "README.md": "index.md", ROOT / "CHANGELOG.md": "changelog.md",
             ROOT / "CONTRIBUTING.md": "contributing.md"}
# Code matches only so that it is skipped. A target with a colon belongs to another site.
LINK = re.compile(r"```.*?```|`[^`]*`"
                  r"|\[(?P<text>[^\[\]]*)\]\((?P<path>[^\s():#]+)(?P<anchor>#[^\s()]*)?\)", re.S)
SEARCH_SCRIPT = "search/offline.js"
THEME_CONFIG = '<script id="__config"'
# The first pattern that matches a page gives its weight in the search.
SEARCH_BOOSTS = {r"adr/|internals/|protocol/|ARCHITECTURE|TESTING|contributing|changelog": 1,
                 r"guides/|troubleshooting|operations": 100, r"": 30}
REMEDY_COLUMNS = ("Action", "Remedy", "What to do")

log = logging.getLogger("mkdocs.hooks")


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def on_config(config: Any) -> None:
    config.mdx_configs["toc"]["slugify"] = github_anchor


def on_files(files: Files, config: Any) -> None:
    for source, name in TOP_PAGES.items():
        file = File(name, config.docs_dir, config.site_dir, config.use_directory_urls)
        file.abs_src_path = str(source)
        files.append(file)


def on_nav(nav: Any, files: Files, **_: Any) -> None:
    """Warns of a page that the navigation lacks, which MkDocs accepts even in strict mode."""
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed:
            log.warning("%s is not in the navigation: add it to mkdocs.yml", file.src_uri)


def site_link(link: re.Match[str], page: Page) -> str:
    """Returns the link as the site needs it. A link to a source file becomes that file's path."""
    if not link["path"]:
        return link[0]
    target = (Path(page.file.abs_src_path).parent / link["path"]).resolve()
    if not target.exists():
        return link[0]  # MkDocs reports it.
    if target in TOP_PAGES:
        target = DOCS / TOP_PAGES[target]
    elif not target.is_relative_to(DOCS):
        name = os.path.relpath(target, ROOT)
        return f"`{name}`" if link["text"].strip("`") == name else f"{link['text']} (`{name}`)"
    elif target.is_dir():
        target = min(target.glob("*.md"), key=lambda path: (path.name != "index.md", path))
    relative = os.path.relpath(target, (DOCS / page.file.src_uri).parent)
    return f"[{link['text']}]({relative}{link['anchor'] or ''})"


def on_page_markdown(markdown: str, page: Page, **_: Any) -> str:
    return LINK.sub(lambda link: site_link(link, page), markdown)


def label_remedies(table: re.Match[str]) -> str:
    """Gives each cell of a table of remedies its column's heading, for site.css."""
    headings = [re.sub(r'<.*?>|"', "", text) for text in re.findall(r"<th>(.*?)</th>", table[0])]
    if not headings or headings[-1] not in REMEDY_COLUMNS:
        return table[0]
    labels = itertools.cycle(headings)
    cells = re.sub("<td>", lambda _: f'<td data-label="{next(labels)}">', table[0])
    return f'<div class="remedies">{cells}</div>'


def on_page_content(html: str, **_: Any) -> str:
    # Only GitHub needs the backslash before a | in a table's code.
    html = re.sub(r"<td>.*?</td>", lambda cell: cell[0].replace(r"\|", "|"), html)
    html = re.sub(r"<pre>(?=(?:(?!</pre>).)*Remedy:)", '<pre class="remedy">', html, flags=re.S)
    return re.sub(r"<table>.*?</table>", label_remedies, html, flags=re.S)


def on_post_page(html: str, page: Page, **_: Any) -> str:
    # The logo links to the site's directory, which only a server turns into index.html.
    html = re.sub(r'(?<=<a href=")[./]+(?=")', get_relative_url("index.html", page.url), html)
    script = f'<script src="{get_relative_url(SEARCH_SCRIPT, page.url)}"></script>'
    return html.replace(THEME_CONFIG, script + THEME_CONFIG)


def on_post_build(config: Any) -> None:
    """Packs the search into one script.

    A page at a file:// address may load a script, but neither fetch a file nor run one as a worker.
    """
    site = Path(config.site_dir)
    index = json.loads((site / "search/search_index.json").read_text(encoding="utf-8"))
    for section in index["docs"]:
        section["boost"] = next(boost for pattern, boost in SEARCH_BOOSTS.items()
                                if re.match(pattern, section["location"]))
    worker, = site.glob("assets/javascripts/workers/search.*.js")
    code = json.dumps(worker.read_text(encoding="utf-8"))
    script = (ROOT / "deploy/manual_search.js").read_text(encoding="utf-8")
    (site / SEARCH_SCRIPT).write_text(f"{script}configureSearch({json.dumps(index)}, {code});\n",
                                      encoding="utf-8")

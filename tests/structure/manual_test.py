"""Builds the manual's site with deploy/manual, in a copy of the tree, and checks the result."""
import json
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

ROOT = Path(__file__).resolve().parents[2]
REMOTE_IN_CSS = re.compile(r"""(?:url\(|@import)\s*["']?(?:https?:)?//""")
# Python-Markdown needs a blank line before a list or a table, and four spaces to nest a list.
UNRENDERED = re.compile(r"\n *(?:[-*] |\d\. |\|-)|```|\]\(")


class Page(HTMLParser):
    """The anchors of a page, the targets of its links, and the files that it loads."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.loads: set[str] = set()
        self.html = path.read_text(encoding="utf-8")
        self.feed(self.html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src", "srcset", "data", "poster"):
                (self.links if tag == "a" else self.loads).add(value)


def build(root: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run([root / "deploy/manual"], capture_output=True, text=True, check=False)


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        root = Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve()
        shutil.copytree(ROOT, root, dirs_exist_ok=True, symlinks=True,
                        ignore=shutil.ignore_patterns(".git", "build", "corpus", "data"))
        if (done := build(root)).returncode:
            raise AssertionError(done.stderr)
        cls.site = root / "build/manual"
        # Only a web server shows 404.html, so its links are absolute.
        cls.pages = {path: Page(path) for path in cls.site.rglob("*.html") if path.stem != "404"}

    def test_pages_load_only_files_of_the_site(self) -> None:
        for path, page in self.pages.items():
            self.assertEqual([url for url in page.loads if not (path.parent / url).is_file()], [],
                             path)
            # The theme's script contacts other sites for these elements.
            self.assertEqual(re.findall('class="mermaid"|component="source"', page.html), [], path)
        for path in (*self.pages, *self.site.rglob("*.css"), *self.site.rglob("*.svg")):
            self.assertEqual(REMOTE_IN_CSS.findall(path.read_text(encoding="utf-8")), [], path)

    def test_links_reach_their_anchors(self) -> None:
        broken = []
        for path, page in self.pages.items():
            for url in (url for url in map(urlsplit, page.links) if not url.scheme):
                target = self.pages.get((path.parent / (url.path or path.name)).resolve())
                if not target or url.fragment and unquote(url.fragment) not in target.anchors:
                    broken.append((path.name, url.geturl()))
        self.assertEqual(broken, [])

    def test_no_markdown_is_left_as_text(self) -> None:
        for path, page in self.pages.items():
            article = re.split("</?article", page.html)[1]
            text = re.sub(r"<code\b.*?</code>", "CODE", article, flags=re.S)
            self.assertEqual(UNRENDERED.findall(text), [], path)

    def test_each_page_has_the_search_and_is_in_its_index(self) -> None:
        script = (self.site / "search/offline.js").read_text(encoding="utf-8")
        self.assertGreater(len(self.pages), len(list(ROOT.glob("docs/**/*.md"))))
        for path, page in self.pages.items():
            self.assertTrue(any(url.endswith("search/offline.js") for url in page.loads), path)
            self.assertTrue(f'"{path.relative_to(self.site)}"' in script, path)

    def test_the_search_weighs_guides_above_internals(self) -> None:
        script = (self.site / "search/offline.js").read_text(encoding="utf-8")
        index, _ = json.JSONDecoder().raw_decode(script.split("\nconfigureSearch(")[1])
        boosts = {section["location"]: section["boost"] for section in index["docs"]}
        self.assertGreater(boosts["guides/services.html"], boosts["reference/cli.html"])
        self.assertGreater(boosts["reference/cli.html"], boosts["protocol/raft.html"])

    def test_the_remedies_of_the_codes_are_labelled_for_a_phone(self) -> None:
        codes = self.pages[self.site / "troubleshooting.html"].html.split('id="codes"')[1]
        self.assertTrue('<td data-label="Action">' in codes)
        self.assertFalse("<td>" in codes)


class Strictness(unittest.TestCase):
    def test_an_unlisted_page_and_a_broken_link_fail_the_build(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "deploy", root / "deploy")
        settings = (ROOT / "mkdocs.yml").read_text(encoding="utf-8").split("\nnav:")[0]
        (root / "mkdocs.yml").write_text(
            settings + "\nnav: [index.md, changelog.md, contributing.md]\n")
        for name in ("README.md", "CHANGELOG.md", "CONTRIBUTING.md"):
            (root / name).write_text("# Title\n")
        (root / "docs").mkdir()
        (root / "docs/new.md").write_text("[a](gone.md)\n")
        done = build(root)
        self.assertNotEqual(done.returncode, 0)
        for text in ("new.md is not in the navigation", "gone.md", "2 warnings"):
            self.assertIn(text, done.stdout + done.stderr)


if __name__ == "__main__":
    if not shutil.which("mkdocs"):
        print("SKIPPED: MkDocs is missing: run sudo deploy/install-packages manual")
        sys.exit(77)
    unittest.main()

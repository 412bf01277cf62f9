#!/usr/bin/env python3
"""Plants broken links and misplaced READMEs in a small tree, and expects each to be reported."""
import tempfile
import unittest
from pathlib import Path

import check
import remedies
import tree

GUIDE = """# The guide

## `--publish` and [ports](guide.md), again?

## Limits

```sh
# Not a heading
```

## Limits

<a id="by-hand"></a>
"""
SOUND = {
    "README.md": "# Top\n",
    "docs/guide.md": GUIDE,
    "docs/two words.md": "",
    "docs/img/plot.png": "",
    "raft/README.md": "A line.\n" * 12,
}


class Planted(unittest.TestCase):
    def found(self, path, text):
        """Returns the violations of the sound tree with one more file."""
        with tempfile.TemporaryDirectory() as root:
            for name, content in {**SOUND, path: text}.items():
                Path(root, name).parent.mkdir(parents=True, exist_ok=True)
                Path(root, name).write_text(content)
            return [(each.path, each.line, each.rule) for each in check.violations(root)]

    def test_sound_links_pass(self):
        for text in ("[a](../guide.md)", "[a](../../README.md#top)", "[a](/docs/guide.md)",
                     "[a](../img/)", '![a](../img/plot.png "A title")', "[a](../two%20words.md)",
                     "[a](<../two words.md>)", "[a](../guide.md#--publish-and-ports-again)",
                     "[a](../guide.md#limits-1)", "[a](../guide.md#by-hand)", "# Own\n[a](#own)",
                     "[a](https://example.com/docs/gone.md)", "`[a](gone.md)`",
                     "```\n[a](gone.md)\n```", "<!-- [a](gone.md) -->", "[a]: ../guide.md"):
            with self.subTest(text):
                self.assertEqual(self.found("docs/more/page.md", text + "\n"), [])

    def test_broken_links(self):
        for form, target in (("[a]({})", "gone.md"), ("[a]({})", "docs/guide.md"),
                             ("[a]({})", "Guide.md"), ("[a]({})", "../../README.md"),
                             ("[a]({})", ""), ("[a]({})", "#gone"), ("[a]({})", "guide.md#gone"),
                             ("[a]({})", "guide.md#limits-2"),
                             ("[a]({})", "guide.md#not-a-heading"), ("[`a`]({})", "gone/"),
                             ("![a]({})", "img/gone.png"), ("[![a](img/plot.png)]({})", "gone.md"),
                             ("[a]: {}", "gone.md"), ('<img src="{}">', "gone.png")):
            with self.subTest(form=form, target=target):
                self.assertEqual(self.found("docs/page.md", f"```\n```\n{form.format(target)}\n"),
                                 [("docs/page.md", 3, f'broken link "{target}"')])

    def test_pages_that_files_name(self):
        for path, form in (("raft/a.proto", "// See {}."), ("raft/a.py", 'fail("read {}")'),
                           ("raft/tool", 'cat "$here/{}"'), ("raft/a.service", "# ../{}"),
                           ("docs/page.md", "See `{}`.")):
            with self.subTest(path):
                for target in ("docs/guide.md", "docs/guide.md#limits", "moby/docs/gone.md"):
                    self.assertEqual(self.found(path, form.format(target)), [])
                for target in ("docs/gone.md", "docs/guide.md#gone", "raft/core/README.md"):
                    self.assertEqual(self.found(path, form.format(target)),
                                     [(path, 1, f'broken link "{target}"')])

    def test_readmes_below_a_top_level_folder(self):
        self.assertEqual(self.found("docs/README.md", "Text.\n"), [])
        for path in ("raft/core/README.md", "raft/core/log/README", "docs/img/readme.txt"):
            with self.subTest(path):
                self.assertEqual(self.found(path, "Text.\n"),
                                 [(path, 1, "a README below a top-level folder")])

    def test_a_risky_remedy_needs_a_row_and_a_test(self):
        def found(message, row):
            with tempfile.TemporaryDirectory() as root:
                for name, content in {
                        "node/a.cc": f"auto text = {message};\n", "tests/remedies.md": row + "\n",
                        "tests/a_test.py": "class A:\n    def test_a(self):\n"}.items():
                    Path(root, name).parent.mkdir(exist_ok=True)
                    Path(root, name).write_text(content)
                return [each.rule for each in remedies.check(tree.load(root))]
        risky = '"it is damaged: remove the state "\n  "directory"'
        row = "| Start over. | `remove the state` | `node/a.cc` | {} |"
        self.assertEqual(found('"cannot use a tag: remove --all-tags"', ""), [])
        self.assertEqual(found(risky, row.format("`A.test_a`")), [])
        self.assertEqual(found(risky, ""),
                         ["the remedy `remove the state` is not in tests/remedies.md"])
        self.assertEqual(found(risky, row.format("`A.test_b`")), ["no test A.test_b"])
        self.assertEqual(found(risky, row.format("")), ["a remedy without a test"])
        self.assertEqual(found('"it is fine"', row.format("`A.test_a`")),
                         ["node/a.cc does not have this remedy"])


if __name__ == "__main__":
    unittest.main()

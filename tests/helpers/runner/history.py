"""Ask git what has changed since a commit."""

import ast
import functools
import subprocess
from pathlib import Path


class History:
    """Compares earlier commits with `revision`, or without one with the working files."""

    def __init__(self, root: Path, revision: str = "") -> None:
        self._root, self._revision = root, revision
        self.differing_files = functools.cache(self._differing_files)

    def _git(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(("git", *words), cwd=self._root, capture_output=True, text=True, check=False)

    def head(self, *, ignoring: str) -> str:
        """Return the current commit. It ends with `-dirty` if a file has changes that are not committed."""
        changes = self._git("status", "--porcelain", "--", ".", f":!{ignoring}").stdout
        return (self._git("rev-parse", "--short=10", "HEAD").stdout.strip() or "unknown") + "-dirty" * bool(changes)

    def knows(self, commit: str) -> bool:
        return self._git("cat-file", "-e", f"{commit}^{{commit}}").returncode == 0

    def commits_since(self, commit: str) -> list[str]:
        """Return the commits after this one that the revision contains."""
        return self._git("rev-list", f"{commit}..{self._revision}").stdout.split()

    def _differing_files(self, commit: str) -> list[str]:
        revisions = filter(None, (commit, self._revision))
        return self._git("diff", "--name-only", "--no-renames", "-z", *revisions, "--").stdout.split("\0")[:-1]

    def code_differs(self, commit: str, file: str) -> bool:
        """Return False for a differing file of Python in which only comments, docstrings and layout have changed."""
        return not file.endswith(".py") or _code(self._read(commit, file)) != _code(self._read(self._revision, file))

    def _read(self, revision: str, file: str) -> str:
        if revision:
            return self._git("show", f"{revision}:{file}").stdout
        return (self._root / file).read_text() if (self._root / file).exists() else ""


class _WithoutDocstrings(ast.NodeTransformer):
    def visit_Expr(self, node: ast.Expr) -> ast.Expr | None:
        return None if isinstance(node.value, ast.Constant) else node


@functools.cache
def _code(source: str) -> str:
    try:
        return ast.dump(_WithoutDocstrings().visit(ast.parse(source)))
    except SyntaxError:
        return source

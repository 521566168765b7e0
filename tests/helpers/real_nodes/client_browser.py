"""A real browser on the client machine of a lab."""

from __future__ import annotations

import contextlib
import json
import shlex
import tempfile
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Error, Page, ViewportSize, expect, sync_playwright
from real_nodes.made_labs import quorate_output

from quorate.lab.cluster import Lab

CHROMIUM = "/usr/bin/chromium"
TIMEOUT_MS = 90_000


@contextlib.contextmanager
def console_of(lab: Lab) -> Iterator[Page]:
    """Open the console of node 1, and sign in with a link."""
    words = lab.backend.network_command(lab.machine("client"), (CHROMIUM,))
    with tempfile.TemporaryDirectory() as directory, sync_playwright() as playwright:
        program = Path(directory) / "chromium"
        program.write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        program.chmod(0o755)
        browser = playwright.chromium.launch(executable_path=program, args=["--no-sandbox", "--no-proxy-server"])
        link = json.loads(quorate_output(lab, 1, "console", "--json"))
        page = browser.new_page(
            base_url=link["addresses"][-1],  # on the network of the clients
            ignore_https_errors=True,
            viewport=ViewportSize(width=1440, height=900),
            reduced_motion="reduce",
        )
        page.set_default_timeout(TIMEOUT_MS)
        expect.set_options(timeout=TIMEOUT_MS)
        page.goto(f"/sign-in?code={link['code']}")
        page.get_by_role("button", name="Sign in").click()
        expect(page.locator(".fresh")).to_contain_text("Live")
        try:
            yield page
        finally:
            with contextlib.suppress(Error):  # a timeout says what was missing, but not what the page showed
                print(f"The browser ended at {page.url}:", page.inner_text("body", timeout=5000), sep="\n")

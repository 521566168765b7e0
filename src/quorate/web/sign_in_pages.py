"""Signs users in to and out of the console."""

from __future__ import annotations

from typing import Final
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import RedirectResponse, Response

from quorate.model.problems import Problem
from quorate.schema import api
from quorate.schema.users import SignInRequest
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.renderer import Renderer
from quorate.web.security import csrf_token, is_same_origin, read_form
from quorate.wire.console_connection import cookie_from_session_key, make_session_key

SESSION_COOKIE_NAME: Final = "__Host-quorate"

PRESERVED_INPUT_PREFIX: Final = "typed."
FIELDS_DROPPED_ON_SIGN_IN: Final = frozenset({"csrf_token", "seen", "do"})
"""Fields that are not carried over to a new session, so the user sees the preview again before any change."""


class SignInPages:
    """The sign-in and sign-out pages."""

    def __init__(self, daemon: DaemonClient, renderer: Renderer) -> None:
        self._daemon, self._renderer = daemon, renderer

    async def prompt(self, request: Request) -> Response:
        """Show the sign-in page, which then redirects to the requested page.

        If the session expired while a form was open, the page preserves the user's input.
        """
        if request.method != "POST" or not is_same_origin(request):
            wanted = request.url.path + (f"?{request.url.query}" if request.url.query else "")
            return RedirectResponse("/sign-in" if wanted == "/" else f"/sign-in?back={quote(wanted, safe='/')}", 303)
        return self._renderer.render(
            "sign-in.html", 200, code="", problems=(), name="", back=request.url.path, typed=await _user_input(request)
        )

    async def resume_form(self, request: Request, session: str) -> Response:
        """Handle a form whose CSRF token is outdated, by letting the user resubmit it in the current session.

        A token becomes outdated when the user signs in again, e.g. in another window. Cross-origin forms are rejected.
        """
        if not is_same_origin(request) or not await self.is_valid_session(session):
            return self._renderer.render("refused.html", 403, problems=())
        return self._continue(session, request.url.path, await _user_input(request), 403)

    def _continue(self, session: str, back: str, typed: dict[str, str], status: int = 200) -> Response:
        return self._renderer.render("continue.html", status, back=back, typed=typed, csrf_token=csrf_token(session))

    async def is_valid_session(self, session: str) -> bool:
        """Return False if the daemon no longer accepts this session."""
        try:
            await self._daemon.read(session, api.WHO_AM_I())
        except RequestFailed as problem:
            return problem.status != 403
        return True

    async def show(self, request: Request) -> Response:
        """Show the sign-in page."""
        code, back = request.query_params.get("code", ""), request.query_params.get("back", "")
        name, problems = "", tuple[Problem, ...]()
        if code:
            try:
                name = (await self._daemon.sign_in(SignInRequest(code=code, only_look=True))).name
            except RequestFailed as refused:  # the user can sign in with a password instead
                code, problems = "", refused.problems
        return self._renderer.render("sign-in.html", 200, code=code, problems=problems, name=name, back=back, typed={})

    async def sign_in(self, request: Request) -> Response:
        """Start a session, or show the error."""
        if not is_same_origin(request):
            return self._renderer.render("refused.html", 403, problems=())
        form = await read_form(request)
        given = {field: form.get(field, "") for field in ("name", "password", "code")}
        back, typed = (
            form.get("back", ""),
            {
                name.removeprefix(PRESERVED_INPUT_PREFIX): value
                for name, value in form.items()
                if name.startswith(PRESERVED_INPUT_PREFIX)
            },
        )
        own = session_token(request)
        if form.get("elsewhere") and _is_local_path(back) and own and await self.is_valid_session(own):
            return self._continue(own, back, typed)
        try:
            result = await self._daemon.sign_in(SignInRequest(source=_address_of(request), only_look=False, **given))
        except RequestFailed as problem:
            shown = {"code": "", "name": given["name"], "back": back, "typed": typed}
            return self._renderer.render("sign-in.html", problem.status, problems=problem.problems, **shown)
        response: Response = RedirectResponse(back if _is_local_path(back) else "/", 303)
        if typed and _is_local_path(back):
            response = self._continue(result.session, back, typed)
        response.set_cookie(
            SESSION_COOKIE_NAME,
            cookie_from_session_key(result.session),
            secure=True,
            httponly=True,
            samesite="strict",
            path="/",
        )
        return response

    async def sign_out(self, request: Request, session: str) -> Response:
        """End a session."""
        del request
        await self._daemon.sign_out(session)
        response = RedirectResponse("/sign-in", 303)
        response.delete_cookie(SESSION_COOKIE_NAME, secure=True, httponly=True, samesite="strict", path="/")
        return response


def session_token(request: Request) -> str:
    """Return the browser's session token, or "" if it sent no cookie."""
    cookie = request.cookies.get(SESSION_COOKIE_NAME, "")
    return make_session_key(cookie, _address_of(request)) if cookie else ""


def _address_of(request: Request) -> str:
    return request.client.host if request.client is not None else ""


async def _user_input(request: Request) -> dict[str, str]:
    return {name: value for name, value in (await read_form(request)).items() if name not in FIELDS_DROPPED_ON_SIGN_IN}


def _is_local_path(path: str) -> bool:
    """Return True if `path` stays on this site. Backslashes are rejected, because browsers read them as slashes."""
    return path.startswith("/") and not path.startswith("//") and "\\" not in path

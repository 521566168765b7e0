"""One definition of each client method, for programs with and without asyncio.

A method is written once, as a coroutine. With a blocking connection, the coroutine never suspends, so it runs without
an event loop. The type parameter of `Methods` tells type checkers and editors which of the two forms a caller gets.
"""

from __future__ import annotations

import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from typing import Any, Concatenate, Protocol, cast, overload

from quorate.client.connection import Connection


class Blocking:
    """Marks the client whose methods return their results."""


class Async:
    """Marks the client whose methods are coroutines."""


type Mode = Blocking | Async


class Methods[M: Mode]:
    """Base class of the objects whose methods send requests."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection


class Method[**P, R](Protocol):
    """The type of a method that is blocking or a coroutine, depending on its object."""

    @overload
    def __get__(self, instance: Methods[Blocking], owner: type, /) -> Callable[P, R]: ...

    @overload
    def __get__(self, instance: Methods[Async], owner: type, /) -> Callable[P, Coroutine[Any, Any, R]]: ...


class StreamMethod[**P, R](Protocol):
    """The type of a method that is a generator or an asynchronous generator, depending on its object."""

    @overload
    def __get__(self, instance: Methods[Blocking], owner: type, /) -> Callable[P, Generator[R]]: ...

    @overload
    def __get__(self, instance: Methods[Async], owner: type, /) -> Callable[P, AsyncGenerator[R]]: ...


def method[**P, R](function: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]]) -> Method[P, R]:
    """Make a coroutine method block if its object has a blocking connection."""
    return cast("Method[P, R]", _if_blocking(run_blocking, function))


def stream_method[**P, R](function: Callable[Concatenate[Any, P], AsyncGenerator[R]]) -> StreamMethod[P, R]:
    """Make an asynchronous generator method an ordinary generator if its object has a blocking connection."""
    return cast("StreamMethod[P, R]", _if_blocking(_iterate_blocking, function))


def _if_blocking[R, **P](convert: Callable[[R], object], function: Callable[Concatenate[Any, P], R]) -> object:

    @functools.wraps(function)
    def run(self: Methods[Any], /, *args: P.args, **kwargs: P.kwargs) -> object:
        work = function(self, *args, **kwargs)
        return convert(work) if self._connection.is_blocking else work

    return run


def run_blocking[R](work: Coroutine[Any, Any, R]) -> R:
    """Return the result of a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: R = end.value
        return result
    raise RuntimeError("a coroutine of the client has suspended in a program without asyncio")


def _iterate_blocking[R](items: AsyncGenerator[R]) -> Generator[R]:
    async def next_item() -> R | None:
        return await anext(items, None)

    try:
        while (item := run_blocking(next_item())) is not None:
            yield item
    finally:
        run_blocking(items.aclose())

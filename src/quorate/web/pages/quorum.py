"""The quorum page: the voters, and how many of them may fail."""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.model.text.formatting import join_names
from quorate.schema.quorum import QuorumView, QuorumWhatIfResponse, VoterView
from quorate.web.pages.quorum_choices import quorum_choices


class QuorumChoiceRow(LocalValue):
    """A row of the table of quorum models that the cluster can use."""

    title: str
    survives: str
    link: str
    """Empty for the current model."""


class QuorumPage(LocalValue):
    """The content of the quorum page."""

    headline: str
    voters: tuple[VoterView, ...]
    """The members that have a vote, those that are up first."""
    others: tuple[VoterView, ...]
    needed: int
    up: int
    sentences: tuple[str, ...]
    without: tuple[str, ...]
    """The voters that the what-if query excludes."""
    answer: str
    remaining_votes: int
    """The number of votes left without the excluded voters."""
    choices: tuple[QuorumChoiceRow, ...]
    dynamic_votes: bool
    """True if a down node can lose its vote."""


def quorum_page(found: QuorumView, what_if: QuorumWhatIfResponse | None) -> QuorumPage:
    """Return the content of the quorum page. `what_if` is the result of simulating the loss of some voters."""
    voting = sorted((one for one in found.voters if one.votes), key=lambda one: (not one.up, one.name))
    losses = found.further_losses
    if losses < 0:
        headline = "The cluster has no majority."
    elif losses == 0:
        headline = "The cluster cannot afford to lose a voter."
    else:
        headline = f"Any {losses} voters may fail." if losses > 1 else "Any one voter may fail."
    answer, left = "", 0
    if what_if is not None:
        names = join_names(list(what_if.without))
        left = sum(one.weight for one in voting if one.up and one.name not in what_if.without)
        answer = (
            f"Yes. Without {names} the majority remains."
            if what_if.answer == 0
            else f"No. Without {names} the majority is lost."
        )
    nodes = sum(one.kind == "node" for one in found.voters)
    return QuorumPage(
        headline=headline,
        voters=tuple(voting),
        others=tuple(one for one in found.voters if not one.votes),
        needed=found.needed,
        up=sum(one.up for one in voting),
        sentences=found.sentences,
        without=what_if.without if what_if is not None else (),
        answer=answer,
        remaining_votes=left,
        choices=tuple(
            QuorumChoiceRow(
                choice.title,
                choice.survives(nodes),
                "" if (choice.model, choice.kind) == (found.model, found.kind) else f"/make/quorum/{choice.key}",
            )
            for choice in quorum_choices(nodes)
        ),
        dynamic_votes=found.dynamic_votes,
    )

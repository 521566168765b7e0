"""The quorum models that the console offers, and the dialog that sets one of them."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from typing import Any, Final

from quorate.model.base import LocalValue
from quorate.model.quorum.configuration import QuorumModel, QuorumStorageKind
from quorate.model.text.formatting import pluralize
from quorate.schema import api
from quorate.schema.quorum import QuorumRequest
from quorate.web.pages.dialog import Dialog, FormField


class QuorumChoice(LocalValue):
    """A quorum configuration that the wizard offers: the model, and the kind of witness or shared storage."""

    key: str
    title: str
    needs: str
    model: QuorumModel
    option: str = ""
    """The option that holds the address or path of the witness or shared storage."""
    kind: QuorumStorageKind = ""
    question: str = ""
    example: str = ""
    needs_two_nodes: bool = False
    """True if only a two-node cluster can use it."""

    def survives(self, nodes: int) -> str:
        """Describe how many simultaneous failures the cluster survives."""
        if self.needs_two_nodes:
            return "the failure of one node" + ("" if self.option else ", if its fence device responds")
        losses = (nodes + bool(self.option) - 1) // 2
        what = "machine" if self.option else "node"
        return f"the failure of {pluralize(losses, what)}" if losses else "no failure"


QUORUM_CHOICES: Final = (
    QuorumChoice("nodes", "Only the nodes vote", "nothing else", "node_majority"),
    QuorumChoice(
        "witness",
        "A witness host votes, too",
        "a small machine outside of the cluster; run quorate witness join on it first",
        "node_and_disk_majority",
        "witness",
        "witness",
        "Address and port of the witness host",
        "192.0.2.50:7410",
    ),
    QuorumChoice(
        "directory",
        "A shared directory votes, too",
        "a directory on a share that every node mounts under the same path",
        "node_and_disk_majority",
        "directory",
        "directory",
        "Directory",
        "/srv/quorum",
    ),
    QuorumChoice(
        "disk",
        "A shared disk votes, too",
        "a small disk that all nodes reach, with SCSI-3 persistent reservations",
        "node_and_disk_majority",
        "device",
        "block_device",
        "Device",
        "/dev/disk/by-id/...",
    ),
    QuorumChoice(
        "share",
        "A record on a share decides",
        "a directory on a share that both nodes mount",
        "light_witness",
        "share",
        "share",
        "Directory",
        "/mnt/share/quorum",
        needs_two_nodes=True,
    ),
    QuorumChoice(
        "s3",
        "A record in a bucket decides",
        "a bucket of Amazon S3 or of a similar service",
        "light_witness",
        "s3",
        "s3",
        "Address of the bucket",
        "s3://BUCKET/PREFIX?region=NAME",
        needs_two_nodes=True,
    ),
    QuorumChoice(
        "azure",
        "A record in Azure decides",
        "a container of Azure Blob Storage",
        "light_witness",
        "azure",
        "azure",
        "Address of the container",
        "azure://CONTAINER/PREFIX?account=NAME",
        needs_two_nodes=True,
    ),
    QuorumChoice(
        "pair",
        "Fence devices decide",
        "a fence device for each node that has passed a power-off test; prefer a witness if you can have one",
        "fenced_pair",
        kind="fence_devices",
        needs_two_nodes=True,
    ),
)


def quorum_choices(nodes: int) -> tuple[QuorumChoice, ...]:
    """Return the quorum configurations that a cluster with this many nodes can use."""
    return tuple(choice for choice in QUORUM_CHOICES if nodes == 2 or not choice.needs_two_nodes)


def quorum_dialog(here: str, choice: QuorumChoice, form: Mapping[str, str]) -> Dialog:
    """Return the dialog that sets the chosen quorum model."""
    location = form.get(choice.option, "") if choice.option else ""
    option = (f"--{choice.option}", location) if choice.option else ()
    return Dialog(
        title="Set {}",
        name="the quorum",
        request=api.SET_QUORUM(
            body=QuorumRequest(model=choice.model, **dict[str, Any]({choice.option: location} if choice.option else {}))
        ),
        url_path=here,
        return_path="/quorum",
        command=shlex.join(("quorate", "quorum", "set", choice.model, *option, "--wait")),
        section="quorum",
        fields=(FormField(choice.option, choice.question, location, hint=f"such as {choice.example}"),)
        if choice.option
        else (),
        note=f"{choice.title}. Groups keep running while the votes change.",
    )

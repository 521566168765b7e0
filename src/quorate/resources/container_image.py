"""Keep a container on the same image after a failover, although its tag has moved between the pulls of two nodes."""

from typing import Final, Self

from quorate.model.base import Value

DESCRIBE_IMAGE: Final = (
    "image",
    "inspect",
    "--format",
    "{{.ID}} {{.Created.Unix}} {{range .RepoDigests}}{{.}} {{end}}",
)
"""The arguments of `podman` before the image. The command fails if the node does not have the image."""


class Image(Value, frozen=True, kw_only=True):
    """An image in the storage of one node."""

    id: str
    created_s: int = 0
    digests: tuple[str, ...] = ()
    """The names with which a node can pull exactly this image."""

    @classmethod
    def parse(cls, output: str) -> Self:
        """Parse what `DESCRIBE_IMAGE` has printed. Warnings can come first. May raise ValueError."""
        own, created_s, *digests = output.strip().rpartition("\n")[2].split()
        return cls(
            id=own, created_s=int(created_s), digests=tuple(d for d in digests if not d.startswith("localhost/"))
        )

    def equals(self, other: Image) -> bool:
        """Return True for the same image, or for its variant for another architecture."""
        return self.id == other.id or not set(self.digests).isdisjoint(other.digests)


class LastRun(Value, frozen=True, kw_only=True):
    """The image that a resource ran last. Stored in the cluster database."""

    name: str
    """The property `image`."""
    image: Image
    node: str
    tagged_id: str
    """The id of the image that had this name on the node."""


def next_run(last: LastRun | None, name: str, node: str, tagged: Image) -> LastRun:
    """Choose the image for a start on `node`, where `name` stands for `tagged`.

    A new name is an update, and so is a pull on the node that ran the resource last. Any other difference is drift.
    """
    is_update = last is None or last.name != name or (last.node == node and last.tagged_id != tagged.id)
    image = tagged if last is None or is_update or last.image.equals(tagged) else last.image
    return LastRun(name=name, image=image, node=node, tagged_id=tagged.id)


def can_move(name: str, archive: str) -> bool:
    """Return True if nodes get an image from a registry by its tag."""
    return not (archive or "@" in name or name.startswith("localhost/"))

"""Random moves, failovers, rehearsals, changes of the repository and restores, compared with the rows of a client."""

from __future__ import annotations

import contextlib
import random
import shutil

import pytest
from in_soak import SEED
from promises import check_nothing_lost
from real_nodes.postgresql_backups import (
    ROWS,
    adopt,
    archive_all,
    begin,
    copy_adopted,
    job,
    keep_repository,
    restored,
    separate,
    use_repository,
    write,
)
from real_nodes.postgresql_replicas import Replicas, ask, at, change, three_replicas
from servers.minio import SECRET, minio
from servers.postgresql_programs import programs_of

from quorate.sdk.memory import MemoryContext

pytestmark = [
    pytest.mark.root,
    pytest.mark.soak,
    pytest.mark.needs("postgresql", "pgbackrest"),
]

TRIAL = 3


class Site:
    """A database on nodes 1 and 2, and another resource for rehearsals on node 3."""

    def __init__(self, replicas: Replicas, choose: random.Random, options: list[str]) -> None:
        self.replicas, self.choose, self.options = replicas, choose, options
        self.primary, self.generation, self.repository, self.data = 1, 1, 0, ""
        self.rows = list[int]()
        self.moments = list[tuple[float, list[int]]]()
        """The times that the repository must be able to restore, each with its rows."""

    def configure(self) -> None:
        path = f"repo1-path={self.replicas.directory}/repository/{self.repository}"
        for node in (1, 2, TRIAL):
            change(self.replicas[node], backup_options=[path, *self.options])

    async def write(self) -> None:
        self.rows.append(1 + max(self.rows, default=0) + self.choose.randrange(1000))
        self.moments.append(
            (await write(self.primary, self.rows[-1], ends_file=self.choose.random() < 0.3), [*self.rows])
        )

    async def compare(self, node: int) -> None:
        found = [int(row) for row in (await ask(node, ROWS)).split()]
        check_nothing_lost([str(row) for row in self.rows if row not in found])
        assert found == self.rows

    async def settle(self) -> None:
        """Wait for the first backup. Earlier times cannot be restored from it, and it ends at a whole second."""
        await keep_repository(self.replicas[self.primary])
        await ask(self.primary, "SELECT pg_sleep(1)")
        self.moments.clear()

    async def move(self) -> None:
        await self.replicas[self.primary].offline()
        await self.promote_standby()

    async def failover(self) -> None:
        await self.replicas[self.primary].terminate()
        await self.promote_standby()

    async def promote_standby(self) -> None:
        previous, self.primary = self.primary, 3 - self.primary
        self.generation += self.choose.choice([1, 2])
        await self.replicas.sealed_positions(self.primary)
        await self.replicas.promote(self.primary, self.generation)
        await self.replicas[previous].rebuild(at(self.primary))
        await self.replicas[self.primary].acknowledge_by((f"n{previous}",), 1)
        await keep_repository(self.replicas[self.primary])

    async def change_repository(self) -> None:
        self.repository = self.choose.choice([one for one in range(3) if one != self.repository])
        self.configure()
        await self.settle()

    async def backup(self) -> None:
        await job(self.replicas[self.primary], "backup", is_full=self.choose.random() < 0.5)

    async def verify(self) -> None:
        await job(self.replicas[self.primary], "verify")

    async def rehearsal(self) -> None:
        trial = self.replicas[TRIAL]
        await job(self.replicas[self.primary], "archive")
        separate(trial)
        await adopt(self.replicas, TRIAL, (await restored(trial)).directory, 1, "5")
        await self.compare(TRIAL)
        await ask(TRIAL, "UPDATE written SET number = -number")
        await keep_repository(trial)
        await archive_all(TRIAL)
        await trial.offline()

    async def restore_to_time(self) -> None:
        time_s, rows = self.choose.choice(self.moments)
        await self.write()
        self.rows = rows
        await self.restore(time_s)

    async def restore(self, time_s: float = 0.0) -> None:
        node, reached = self.choose.choice([1, 2]), (await job(self.replicas[self.primary], "archive")).reached
        found = await restored(self.replicas[node], must_reach=reached, time_s=time_s)
        await self.replicas[self.primary].offline()
        self.primary, self.generation = (
            node,
            await adopt(self.replicas, node, found.directory, self.generation, self.data),
        )
        await self.compare(node)
        await copy_adopted(self.replicas, 3 - node, node, self.data)
        await self.settle()


@pytest.mark.parametrize(("store", "version"), [("directory", "15"), ("s3", "18")])
async def test_every_restore_has_exactly_the_rows_that_the_client_wrote(store: str, version: str) -> None:
    async with contextlib.AsyncExitStack() as stack:
        replicas, choose = await stack.enter_async_context(three_replicas()), random.Random(f"{SEED} {store}")
        use_repository(replicas, bin_directory=str(programs_of(version)))
        options = ["compress-type=lz4", "repo1-bundle=y"]  # both save time
        if store == "s3":
            options += await stack.enter_async_context(minio(replicas.directory / "s3"))
            for node in (1, 2, TRIAL):
                context = replicas[node].context
                assert isinstance(context, MemoryContext)
                context.secrets = {"backup_secrets": [f"repo1-s3-key-secret={SECRET}"]}
        site = Site(replicas, choose, options)
        site.configure()
        site.data = await begin(replicas, 2)
        await site.settle()
        steps = [site.move, site.failover, site.rehearsal, site.change_repository] * 2
        steps += [site.backup, site.verify, site.restore, site.restore_to_time]
        for step in (*choose.sample(steps, len(steps)), site.restore):
            print(f"STEP {step.__name__}: generation {site.generation} on n{site.primary}")
            await site.write()
            await step()
            await site.compare(site.primary)
            for directory in replicas.directory.glob("n?.replaced-*"):
                shutil.rmtree(directory)

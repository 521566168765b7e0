"""Add a service, watch its failover, and remove it. Give the name of the cluster, or nothing on a node."""

import sys

from quorate.client import Cluster, open_cluster

NAME = "failover-example"


def watch_failover(cluster: Cluster) -> str:
    """Let the server fail, and return the node that takes the service over."""
    first_owner = cluster.groups.show(NAME).owner
    print(f"{NAME} runs on {first_owner}")
    events = cluster.watch(idle_s=120)
    next(events)  # after this first event, no change is missed
    cluster.resources.fail(f"{NAME}/server", reason="a test of the failover")
    for event in events:
        print(f"  {event.what}")
        group = cluster.groups.show(NAME)
        if group.owner != first_owner and group.state == "online":
            return group.owner
    raise TimeoutError(f"{NAME} has not failed over; see: quorate explain {NAME}")


def main() -> None:
    """Run the example. The service is removed even after an error."""
    with open_cluster(*sys.argv[1:2]) as cluster:
        change = cluster.add(
            NAME,
            program="/bin/sleep infinity",
            properties={"user": "nobody"},
            common={"restart_threshold": 0},  # fail over at the first failure, without a restart
        )
        try:
            change.wait(timeout_s=120)
            print(f"{NAME} has failed over to {watch_failover(cluster)}")
        finally:
            cluster.remove(NAME)
            print(f"{NAME} is removed")


if __name__ == "__main__":
    main()

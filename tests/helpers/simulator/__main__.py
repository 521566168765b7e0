"""Run the command `scripts/simulate`."""

from simulator.command import simulate

simulate(prog_name="scripts/simulate")

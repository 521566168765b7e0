"""Run programs in sandboxes, so that no process can outlive its program.

`launcher` runs in the resource host. `helper` and `init_process` run in their own processes.

Keep this file free of imports: the helper loads it, and must start in a few milliseconds.
"""

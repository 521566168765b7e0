"""View models: functions that turn API responses into the content of console pages, independent of HTTP."""

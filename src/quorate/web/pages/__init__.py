"""View models: these functions turn the daemon's responses into page content, and know nothing of HTTP."""

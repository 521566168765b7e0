"""Talk to the Linux kernel: interfaces, addresses, routes, the packet filter, ARP, NDP and the watchdog."""

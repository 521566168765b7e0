"""Linux kernel interfaces: links, addresses, routes, nftables, ARP, NDP and the watchdog."""

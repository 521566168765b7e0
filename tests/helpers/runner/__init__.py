"""The program behind `./test`: it runs the checks and the tests, counts them, and records the soak."""

"""The program that every release starts by this name before an upgrade or a downgrade. So it cannot move."""

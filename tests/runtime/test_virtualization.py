"""Whether this machine is a guest of a hypervisor."""

import pytest

from quorate.runtime.virtualization import VIRTUAL_ENV_VAR, is_virtual_machine


@pytest.mark.parametrize(
    ("flags", "product", "chosen", "is_virtual"),
    [
        ("fpu hypervisor sse", "", "", True),
        ("fp asimd", "QEMU Virtual Machine", "", True),
        ("fpu vmx sse", "PowerEdge R650", "", False),
        ("fp asimd", "", "", False),
        ("fpu hypervisor sse", "", "0", False),
        ("fp asimd", "", "1", True),
    ],
)
def test_cpu_or_firmware_shows_a_virtual_machine(tmp_path, monkeypatch, flags, product, chosen, is_virtual):
    monkeypatch.setenv(VIRTUAL_ENV_VAR, chosen)
    (tmp_path / "cpuinfo").write_text(f"flags\t: {flags}\n")
    if product:
        (tmp_path / "product_name").write_text(f"{product}\n")
    assert is_virtual_machine(tmp_path / "cpuinfo", tmp_path) == is_virtual

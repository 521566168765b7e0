"""Read the XML definition of a virtual machine: its name, and where it keeps its disks, UEFI variables and TPM."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final
from xml.etree import ElementTree as ET

NVRAM_DIRECTORY: Final = "/var/lib/libvirt/qemu/nvram"
TPM_DIRECTORY: Final = "/var/lib/libvirt/swtpm"
_EMULATED_TPMS: Final = "devices/tpm/backend[@type='emulator']"


def read_definition(path: str) -> ET.Element:
    """Return the definition in a file; an empty one if it cannot be read. libvirt then reports the fault."""
    try:
        return ET.parse(path).getroot()  # noqa: S314 - only root can change this file
    except OSError, ET.ParseError, ValueError, LookupError:
        return ET.Element("domain")


def required_disks(domain: ET.Element) -> list[str]:
    """Return the files and devices without which the machine does not start."""
    sources = domain.iterfind("devices/disk/source")
    return [path for one in sources if (path := one.get("file") or one.get("dev")) and not one.get("startupPolicy")]


def state_paths(domain: ET.Element) -> Iterator[str]:
    """Yield the files and directories that the machine changes. A block device does not say who else can reach it."""
    for disk in domain.iterfind("devices/disk"):
        is_kept = disk.get("device") != "cdrom" and disk.find("readonly") is None and disk.find("transient") is None
        yield from (one.attrib["file"] for one in disk.iterfind("source[@file]") if is_kept)
    for shared in domain.iterfind("devices/filesystem"):
        yield from (one.attrib["dir"] for one in shared.iterfind("source[@dir]") if shared.find("readonly") is None)
    yield from _uefi_variables(domain)
    for backend in domain.iterfind(_EMULATED_TPMS):
        own = [one.attrib["path"] for one in backend.iterfind("source[@path]")]
        yield from own or [f"{TPM_DIRECTORY}/{domain.findtext('uuid', '').strip().lower()}".rstrip("/")]
    for backend in domain.iterfind("devices/tpm/backend[@type='passthrough']"):
        yield from [one.attrib["path"] for one in backend.iterfind("device[@path]")] or ["/dev/tpm0"]


def _uefi_variables(domain: ET.Element) -> Iterator[str]:
    nvram = domain.find("os/nvram")
    is_uefi = any(domain.find(one) is not None for one in ("os[@firmware='efi']", "os/loader[@type='pflash']"))
    if nvram is not None and nvram.find("source") is not None:
        yield from (one.attrib["file"] for one in nvram.iterfind("source[@file]"))
    elif nvram is not None and (path := (nvram.text or "").strip()):
        yield path
    elif (is_uefi or nvram is not None) and domain.find("os/loader[@stateless='yes']") is None:
        yield f"{NVRAM_DIRECTORY}/{domain.findtext('name', '')}_VARS.fd"


def with_lasting_tpm(domain: ET.Element, uuid: str) -> str:
    """Return the definition with an emulated TPM that outlasts a stop; "" if it needs no change. Changes `domain`.

    libvirt deletes the TPM of a transient domain when that ends, and finds it by the UUID, which is random by default.
    """
    backends = domain.findall(_EMULATED_TPMS)
    has_uuid = domain.find("uuid") is not None
    if not backends or (has_uuid and all(one.get("persistent_state") == "yes" for one in backends)):
        return ""
    for backend in backends:
        backend.set("persistent_state", "yes")
    if not has_uuid:
        ET.SubElement(domain, "uuid").text = uuid
    return ET.tostring(domain, encoding="unicode")

"""The sentinel of a virtual node reads the RTC. A file stands for the one in sysfs."""

from quorate.adapters.kernel.hypervisor_clock import HypervisorClock
from quorate.core.authority.lease import PublishLeaseExpiry
from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SentinelReport
from quorate.core.authority.timings import effective_timings
from quorate.node.sentinel.loop import SentinelLoop
from quorate.node.sentinel.pause_detector import PauseDetector
from quorate.runtime.clock import boot_time_s


def outputs_after_an_hour(root, peers):
    """Return what a node with a lease of two minutes does after its RTC has jumped by an hour."""
    now, rtc = boot_time_s(), root / "sys/class/rtc/rtc0/since_epoch"
    loop = SentinelLoop(1, effective_timings("default", lease_ms=120_000), session=1, boot_id="", ended="", now=now)
    loop.set_peers(peers, now)
    loop.on_order(SentinelDesiredState(1, "1.a", up=True, epoch=1, coordinator=2), now)
    loop.on_renewal(RenewLease("1.a", 0, now), now)
    detector = PauseDetector(loop, HypervisorClock(root))
    detector.check()
    loop.take_outputs()
    if rtc.exists():
        rtc.write_text("1800003600\n")
    loop.on_daemon_stopping(now)  # any input that sends a heartbeat
    detector.check()
    return loop.take_outputs()


def with_rtc(root):
    (root / "sys/class/rtc/rtc0").mkdir(parents=True)
    (root / "sys/class/rtc/rtc0/since_epoch").write_text("1800000000\n")
    return root


def test_jump_of_the_rtc_shortens_the_lease_and_is_reported(tmp_path):
    outputs = outputs_after_an_hour(with_rtc(tmp_path), {2: ("a",)})
    (published,) = (one for one in outputs if isinstance(one, PublishLeaseExpiry))
    assert published.until <= boot_time_s() + 0.1
    assert isinstance(outputs[-1], SentinelReport)
    assert 3500 < outputs[-1].paused_s <= 3600


def test_guest_without_a_clock_keeps_its_lease(tmp_path):
    assert not any(isinstance(one, PublishLeaseExpiry) for one in outputs_after_an_hour(tmp_path, {2: ("a",)}))


def test_ptp_clock_that_fails_gives_way_to_the_rtc(tmp_path):
    (tmp_path / "sys/class/ptp/ptp0").mkdir(parents=True)
    (tmp_path / "sys/class/ptp/ptp0/clock_name").write_text("KVM virtual PTP\n")
    (tmp_path / "dev").mkdir()
    (tmp_path / "dev/ptp0").touch()
    assert HypervisorClock(with_rtc(tmp_path)).read() == (1_800_000_000.0, 1.0)

# SPDX-License-Identifier: Apache-2.0
"""The console on a phone, on a laptop and on half its screen: nothing scrolls sideways, nothing is cut, and the content comes first."""

import shutil
from pathlib import Path

import pytest

import kraft
import monitoring
import viewing
import wire
from browser import Browser
from monitoring import AWKWARD, until

pytestmark = [
    pytest.mark.extended,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not shutil.which("chromedriver"), reason="chromedriver is not installed; run deploy/setup.sh extended"),
]

TOPIC = "payments.eu-central-1.card-authorizations.dead-letters.v2"
PHONE, HALF_SCREEN, LAPTOP, HEIGHT = 375, 800, 1440, 700
CUT = '[...document.querySelectorAll("#cards .name, #actions, .detail pre")].filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.textContent)'


@pytest.fixture(scope="module")
def node():
    Path(kraft.BUILD, "test-logs").mkdir(exist_ok=True)
    with kraft.Cluster() as cluster:
        node = monitoring.single(cluster, viewing.ACTIONS_ON)
        kraft.admin(node.address, "topics", "create", TOPIC, "-p", "24")
        kraft.admin(node.address, "produce", TOPIC, input="a\nb\nc\n")
        viewing.Viewer(node).do("send_record", topic=TOPIC, partition=23, key="long" * 40, value={"base64": "/+7d" * 16})
        monitoring.commit([node], "billing", TOPIC, 0, 24)
        monitoring.add_awkward_group([node], TOPIC)
        with wire.Client(node.port) as client:
            client.create_topics(["orders"])
            yield node


def show(page, node, fragment, content):
    page.call("/url", url="about:blank")
    page.call("/url", url=f"http://{kraft.HOST}:{node.http_port}/#{fragment}")
    until(content, lambda: page.texts(content))


@pytest.mark.parametrize("width", [PHONE, HALF_SCREEN, LAPTOP])
def test_every_page_fits(node, background, width):
    pictures = Path(kraft.BUILD, "test-logs")
    pictures.mkdir(exist_ok=True)
    pages = {
        "overview": ("", "#table-disks td"),
        "brokers": ("brokers", "td"),
        "topics": ("topics", "td"),
        "clients": ("clients", "td"),
        "autopilot": ("autopilot", "td"),
        "topic": (f"topic={TOPIC}", "#table-offsets td"),
        "records": (f"topic={TOPIC}&tab=records", ".record"),
        "group": ("group=billing", "#table-offsets td"),
        "config": ("broker=1&tab=config", "td .long"),
        "topic-config": (f"topic={TOPIC}&tab=config", "td .long"),
        "record": (f"topic={TOPIC}&tab=records&partition=23&from=offset&at=0&open=1", ".detail pre.hex"),
    }
    with Browser(background) as page:
        page.emulate(width, "light", HEIGHT)
        for name, (fragment, content) in pages.items():
            show(page, node, fragment, content)
            page.screenshot(pictures / f"console-{name}-{width}.png")
            assert page.fits(), name
            assert page.evaluate(CUT) == [], name
            assert page.evaluate('document.getElementById("totals").checkVisibility()') == (name == "overview")
            if name == "records":
                assert page.evaluate('document.querySelector(".record").getBoundingClientRect().bottom') < HEIGHT
            if name == "topic" and width == PHONE:
                assert page.evaluate("document.body.scrollHeight") < 5 * HEIGHT


def test_the_longest_name_stays_on_one_line_beside_its_state(node, background):
    longest = "long-" * 49
    kraft.admin(node.address, "topics", "create", longest)
    with Browser(background) as page:
        page.emulate(HALF_SCREEN, "light", HEIGHT)
        show(page, node, "topics&search=long", "td")
        assert page.fits()
        assert page.texts("td:not([hidden])")[:2] == [longest, "healthy"]
        assert page.evaluate('document.querySelector("td .name").offsetHeight') < 30
        page.click(".surplus button")
        assert page.evaluate(CUT) == []
    kraft.admin(node.address, "topics", "delete", longest)
    until("the deletion", lambda: not monitoring.rows(node, "topics", topic=longest))


def test_a_preview_shows_whole_names_on_half_a_screen(node, background):
    with Browser(background) as page:
        page.emulate(HALF_SCREEN, "light", HEIGHT)
        show(page, node, "group=billing", "#table-offsets td")
        page.click("#actions .button")
        until("the preview", lambda: page.texts("dialog .preview td"))
        page.screenshot(Path(kraft.BUILD, "test-logs", f"console-reset-{HALF_SCREEN}.png"))
        assert page.fits()
        assert page.evaluate(CUT.replace("#cards", "dialog")) == []


def test_a_phone_can_sort_and_reaches_the_buttons_of_dialogs(node, background):
    def in_sight(selector):
        box = page.evaluate("document.querySelector(arguments[0]).getBoundingClientRect().toJSON()", selector)
        return box["top"] > 0 and box["bottom"] <= HEIGHT and box["right"] <= PHONE

    pictures = Path(kraft.BUILD, "test-logs")
    pictures.mkdir(exist_ok=True)
    with Browser(background) as page:
        page.emulate(PHONE, "light", HEIGHT)
        show(page, node, "topics", "td")
        page.evaluate('Object.assign(document.querySelector(".order"), {value: "-partitions"}).dispatchEvent(new Event("change"))')
        assert in_sight(".order")
        until("the order", lambda: page.texts('td[data-label="Partitions"]') == ["24", "3", "1"])

        show(page, node, "group=billing", "#table-offsets td")
        page.click("#actions .button")
        until("the preview", lambda: page.texts("dialog .preview td"))
        page.screenshot(pictures / f"console-reset-{PHONE}.png")
        assert page.fits()

        show(page, node, "topic=__consumer_offsets", "#table-partitions td")
        page.evaluate('void sendRecord("__consumer_offsets")')
        until("the dialog", lambda: page.texts("dialog"))
        page.evaluate('[1, 2, 3, 4, 5].forEach(() => document.querySelector("dialog .add").click())')
        page.evaluate('document.querySelector("dialog").scrollTo(0, 0)')
        assert in_sight("dialog .primary")
        page.click("dialog .primary")
        until("the refusal", lambda: page.texts("dialog [role=alert]:not([hidden])"))
        page.screenshot(pictures / f"console-refused-{PHONE}.png")
        assert in_sight("dialog [role=alert]")


def test_a_group_has_facts_and_plain_hosts_and_units_are_words(node, background):
    with Browser(background) as page:
        show(page, node, "groups", "td")
        page.evaluate("location.hash = hashOf({group: arguments[0]})", AWKWARD)
        until("the member", lambda: page.texts('#table-members td[data-label="Host"]') == [kraft.HOST])
        assert "1 member" in page.texts("#facts > span")
        assert not page.texts("#table-groups")
        for key, typed, sent in (
            ("retention.ms", "7days", "604800000"),
            ("retention.ms", "1 Hour 30 min", "5400000"),
            ("retention.ms", "6M", "6M"),
            ("retention.ms", "1 month", "1 month"),
            ("retention.ms", "-1", "-1"),
            ("retention.bytes", "2 gb", "2000000000"),
            ("retention.bytes", "1.5KiB", "1536"),
            ("retention.bytes", "10Mb", "10Mb"),
        ):
            assert page.evaluate("withoutUnit(...arguments)", key, typed) == sent

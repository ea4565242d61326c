# SPDX-License-Identifier: Apache-2.0
"""Every page of a three-node cluster on a laptop's screen and on half of it, also with a broker down.

The pictures are saved as test-logs/console-page-*.png in the build directory, and the manual's as console.webp."""

import itertools
import math
import re
import shutil
import threading
import time
from pathlib import Path

import pytest

import consumers
import guarded
import kraft
import monitoring
import txn_wire
import viewing
import wire
from browser import Browser
from monitoring import until

pytestmark = [
    pytest.mark.extended,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not shutil.which("chromedriver"), reason="chromedriver is not installed; run deploy/setup.sh extended"),
]

HALF, WHOLE, SMALL_HALF = 800, 1440, 640
PICTURES = Path(kraft.BUILD, "test-logs")
CHANGELOG, SINK = "enrichment-order-totals-store-changelog", "connect-elasticsearch-sink-order-line-items"
TOPICS = {
    "orders": {"retention.ms": 604800000},
    "clicks": {"retention.ms": 86400000, "retention.bytes": 2**30},
    "payments": {"retention.ms": -1},
    CHANGELOG: {"cleanup.policy": "compact"},
    "sessions": {"cleanup.policy": "compact,delete", "retention.ms": 3600000},
}
# For each page: its fragment, what shows that it is drawn, and the columns that its first table must keep.
PAGES = {
    "overview": ("", "#table-disks td", {"State", "Address"}),
    "brokers": ("brokers", "#table-damage td", {"State", "Address", "Restart"}),
    "topics": ("topics", "td", {"State", "Cleanup", "Retention", "Lag"}),
    "groups": ("groups", "td", {"State", "Lag"}),
    "clients": ("clients", "td", {"User"}),
    "transactions": ("transactions", "td", {"State"}),
    "users": ("users", "td", {"Mechanism"}),
    "acls": ("acls", "td", {"Permission", "Operation", "Type", "Resource", "Pattern", "Host"}),
    "quotas": ("quotas", "td", {"Quota", "Limit on each broker"}),
    "autopilot": ("autopilot", "td", {"State"}),
    "history": ("history", "#table-timeline td", {"Time", "What", "Undo"}),
    "broker": ("broker=2", "#table-partitions td", {"Directory", "State"}),
    "broker-config": ("broker=2&tab=config", "td", {"Value"}),
    "topic": ("topic=orders", "#table-offsets td", {"State", "Leader", "Replicas"}),
    "topic-config": ("topic=orders&tab=config", "td", {"Value"}),
    "records": ("topic=orders&tab=records", ".record", set()),
    "group": (f"group={SINK}", "#table-offsets td", {"Topic", "Lag"}),
}
# A column may also be hidden because no row has a value yet.
HIDDEN_VALUES = '[...document.querySelector("#cards table")?.querySelectorAll("td[hidden]:not(:has(> .unknown))") ?? []].map(td => td.dataset.label)'
BROKEN_NAMES = """[...document.querySelectorAll("#cards .name:not(.prose *)")].filter(name => name.checkVisibility() &&
    (name.scrollWidth > name.clientWidth + 1 || name.offsetHeight > 1.5 * parseFloat(getComputedStyle(name).lineHeight))).map(name => name.textContent)"""


def write(node, stop):
    """A wave of about 240 records a second, for the plots."""
    with monitoring.Named(node.port, "checkout") as client:
        for step in itertools.takewhile(lambda _: not stop.wait(0.25), range(2400)):
            values = [b'{"order":%d,"status":"paid"}' % step] * round(30 + 15 * math.sin(step / 30))
            for topic in "orders", "clicks":
                client.produce(topic, wire.batch(values, time=int(time.time() * 1000)), acks=1)


@pytest.fixture(scope="module")
def brokers(tmp_path_factory):
    PICTURES.mkdir(exist_ok=True)
    with kraft.Cluster() as cluster:
        settings = {**guarded.AUTHORIZER, "super.users": "User:ANONYMOUS", "transaction.state.log.replication.factor": 3}
        brokers = monitoring.trio(cluster, settings={**viewing.ACTIONS_ON, **settings})
        for topic, configs in TOPICS.items():
            brokers.create_topic(topic, [[1, 2, 3], [2, 3, 1], [3, 1, 2]], configs)
        brokers.create_topic("scratch", [[1, 2]])
        for topic in "scratch", "orders", "clicks":
            brokers.produce(topic, wire.batch(time=int(time.time() * 1000)))
        groups = {SINK: "orders", "billing": "orders", "analytics": "clicks"}
        for group, topic in groups.items():
            monitoring.commit(brokers.nodes, group, topic, 0, 3)
        for line in (
            "topics delete scratch",
            "users set alice --mechanism SCRAM-SHA-256",
            "users set alice --mechanism SCRAM-SHA-512",
            "quotas set --user alice --quota producer_byte_rate=1000000",
            "acls add --principal User:alice --operation read --topic orders",
        ):
            kraft.admin(brokers[1].address, *line.split(), input="hunter2hunter2")
        producer = txn_wire.Producer(brokers.nodes, "payments-ledger-1")
        assert producer.send("payments", "paid") == producer.end(True) == wire.NONE
        until("the first plots", lambda: len(monitoring.get(brokers[1], "/api/v1/overview")["traffic"]) > 2)
        consume = [kraft.tool("kraft-admin"), "consume", "--bootstrap-server", brokers.bootstrap]
        readers = [consumers.Program([*consume, topic, "--group", group], tmp_path_factory.mktemp("reader") / "log") for group, topic in groups.items()]
        stop = threading.Event()
        writer = threading.Thread(target=write, args=(brokers[1], stop), daemon=True)
        writer.start()
        yield brokers
        stop.set()
        writer.join()
        for reader in readers:
            reader.kill()
            reader.wait()


@pytest.fixture
def page(brokers, background):
    with Browser(background) as page:
        page.url = f"http://{kraft.HOST}:{brokers[1].http_port}/"
        page.emulate(WHOLE, "light")
        yield page
        assert [line for line in page.call("/se/log", type="browser") if line["source"] != "network"] == []


def show(page, fragment, content="td"):
    page.call("/url", url="about:blank")
    page.call("/url", url=f"{page.url}#{fragment}")
    until(f"{content} on #{fragment}", lambda: page.texts(content))


def headers(page):
    """The columns that the page's first table shows."""
    return page.evaluate('[...document.querySelector("#cards table")?.querySelectorAll("th:not([hidden]) button") ?? []].map(b => b.textContent)')


def column(page, table, label):
    cells = [page.texts(f"#table-{table} {selector}") for selector in ("td:first-child", f'td[data-label="{label}"]')]
    return dict(zip(*cells, strict=True))


def look_at(page, name, widths, prefix=""):
    fragment, content, columns = PAGES[name]
    show(page, fragment, content)
    for width in widths:
        page.emulate(width, "light")
        page.screenshot(PICTURES / f"console-page-{prefix}{name}-{width}.png")
        assert page.fits(), (name, width)
        assert not page.texts(".stacked"), (name, width)
        assert page.evaluate(BROKEN_NAMES) == [], (name, width)
        assert width < HALF or columns <= set(page.texts("th button")) - set(page.evaluate(HIDDEN_VALUES)), (name, width, headers(page))


def test_lists_stay_tables_with_whole_names_states_and_addresses(page):
    for name in PAGES:
        look_at(page, name, (WHOLE, HALF, SMALL_HALF))


def test_hidden_columns_are_named_and_can_be_shown(page):
    page.emulate(HALF, "light")
    show(page, "topics")
    every = page.texts("th button")
    assert "Records/s" not in headers(page)
    until("the note", lambda: page.texts(".surplus span") == [f"Hidden: {', '.join(page.texts('th[hidden]'))}."])
    page.click(".surplus button")
    page.evaluate("cards[0].load()")
    assert headers(page) == every
    page.click(".surplus button")
    assert page.fits()
    show(page, "topics&sort=-record_rate")
    assert "Records/s" in headers(page)


def test_topics_show_their_retention_and_cleanup_policy(page):
    show(page, "topics&sort=-retention_ms")
    policies, retention = column(page, "topics", "Cleanup"), column(page, "topics", "Retention")
    assert [(topic, policies[topic], text) for topic, text in retention.items() if topic in TOPICS] == [
        ("payments", "delete", "no limit"),
        ("orders", "delete", "7 d"),
        ("clicks", "delete", "1 d or 1 GiB"),
        ("sessions", "compact, delete", "1 h"),
        (CHANGELOG, "compact", "–"),
    ]
    for topic, facts in ("clicks", ["cleanup delete", "retention 1 d or 1 GiB"]), (CHANGELOG, ["cleanup compact"]):
        show(page, f"topic={topic}", "#facts span")
        assert [text for text in page.texts("#facts > span") if text.startswith(("cleanup", "retention"))] == facts
    show(page, "topic=clicks&tab=config")
    values = column(page, "configs", "Value")
    assert [values[key] for key in ("segment.bytes", "index.interval.bytes", "max.message.bytes")] == ["10737418241 GiB", "40964 KiB", "10485881.05 MB"]


def test_the_header_names_the_cluster_and_links_differ_from_text(page, brokers):
    show(page, f"group={SINK}", "#table-offsets td a")
    cluster_id = monitoring.get(brokers[1], "/api/v1/overview")["cluster_id"]
    assert page.texts("header #cluster") == [f"Cluster {cluster_id}"]
    assert page.evaluate("document.title").endswith(cluster_id)
    looks = page.evaluate("""[...document.querySelectorAll("td a")].map(a =>
        [getComputedStyle(a).textDecorationLine, getComputedStyle(a).color !== getComputedStyle(a.closest("td")).color])""")
    assert {tuple(look) for look in looks} == {("underline", True)}
    show(page, "quorum")
    assert page.texts("header [aria-current=true]") == ["Brokers"]
    show(page, "users")
    assert page.texts("#table-users .head .soft") == ["2 credentials"]


def test_times_have_one_format_with_the_zone(page):
    page.devtools("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
    for fragment, selector in ("history", '#table-timeline [data-label="Time"]'), ("topic=orders&tab=records", ".record time"):
        show(page, fragment, selector)
        assert all(re.fullmatch(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d{3})? \+05:30", text) for text in page.texts(selector))
    page.emulate(HALF, "light")
    assert page.evaluate('[...document.querySelectorAll(".record time")].every(time => time.scrollWidth <= time.clientWidth)')
    winter, summer = 1700000000123, 1690000000000
    for zone, ms, text in (
        ("UTC", winter, "2023-11-14 22:13:20 UTC"),
        ("America/St_Johns", winter, "2023-11-14 18:43:20 -03:30"),
        ("America/St_Johns", summer, "2023-07-22 01:56:40 -02:30"),
        ("UTC", 9 * 10**15, str(9 * 10**15)),  # no date, but a producer may send it
    ):
        page.devtools("Emulation.setTimezoneOverride", timezoneId=zone)
        assert page.evaluate("moment(arguments[0])", ms) == text


def test_plots_have_axes(page):
    show(page, "", "#table-disks td")
    bottom = page.evaluate('document.getElementById("table-topics").getBoundingClientRect().bottom')
    page.screenshot(PICTURES / "console.webp", clip={"x": 0, "y": 0, "width": WHOLE, "height": bottom + 12, "scale": 1})
    page.devtools("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
    values, times, zone, picked = page.evaluate("""(() => {
        const texts = selector => [...document.querySelectorAll(`.plot.bytes_in ${selector}`)].map(e => e.textContent);
        day = {subject, dueAt: Infinity, points: Array.from({length: 1440}, (_, i) => ({...traffic[0], time: i * 60000, bytes_in: i * 2000}))};
        drawPlots();
        const axes = [texts(".values span"), texts(".times span"), texts(".zone")];
        pointer = 0;
        drawPlots();
        return [...axes, texts(".picked")];
    })()""")
    assert values == ["4 MB/s", "2 MB/s", "0"]
    assert (times, zone) == (["12:00", "00:00"], ["+05:30"])
    assert picked == ["1970-01-01 05:30:00 +05:30"]


def test_a_dead_node_is_down_in_every_table(page, brokers):
    """Comes last, since the node stays down."""
    brokers[3].kill()
    show(page, "brokers")
    until("the broker", lambda: column(page, "brokers", "State") == {"1": "up", "2": "up", "3": "down"})
    assert column(page, "brokers", "Replication wait")["3"] == "–"
    until("the voter", lambda: [node for node, role in column(page, "quorum", "Role").items() if role == "down"] == ["3"])
    for name in "overview", "brokers", "topics", "topic", "autopilot":
        look_at(page, name, (WHOLE, HALF), "down-")

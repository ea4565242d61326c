# SPDX-License-Identifier: Apache-2.0
"""In Chromium: the console in daily use. Its figures are right, the keyboard keeps its place, and it helps when a node dies."""

import contextlib
import gzip
import shutil
import struct
import time

import pytest

import kraft
import monitoring
import replicated
import viewing
import wire
from browser import ENTER, ESCAPE
from monitoring import until
from test_console_actions_in_browser import Console, own_configs

pytestmark = [
    pytest.mark.extended,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not shutil.which("chromedriver"), reason="chromedriver is not installed; run deploy/setup.sh extended"),
]

HOUR_MS = 3600000
# Requests wait in `held` until the test lets them go, so it needs no luck to act while one is pending.
HOLD = """(window.held = [], window.direct = fetch, window.fetch = async (url, options) => {
    if (`${url} ${options.body}`.includes(arguments[0])) await new Promise(release => held.push(release));
    return direct(url, options);
}, true)"""
RELEASE = "(window.fetch = direct, held.forEach(release => release()))"


@pytest.fixture(scope="module")
def node():
    with kraft.Cluster() as cluster:
        yield monitoring.single(cluster, viewing.ACTIONS_ON)


@pytest.fixture
def page(node, background):
    with Console(background, node) as page:
        yield page
        assert page.errors() == []


def admin(node, line, lines=None):
    return kraft.admin(node.address, *line.split(), input=lines)


def fill_topic(node, topic):
    admin(node, f"topics create {topic} -p 1")
    admin(node, f"produce {topic}", "a\nb\nc\n")


def show(page, fragment, content="td"):
    page.call("/url", url="about:blank")
    page.visit(fragment)
    until(f"{content} on #{fragment}", lambda: page.texts(content))


def in_sight(page, selector):
    return page.evaluate("[...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility()).map(e => e.textContent)", selector)


def focus(page, selector):
    until(selector, lambda: in_sight(page, selector))
    page.evaluate("document.querySelector(arguments[0]).focus()", selector)


def has_focus(page, selector):
    return page.evaluate("document.activeElement.matches(arguments[0])", selector)


@contextlib.contextmanager
def holding(page, text):
    page.evaluate(HOLD, text)
    yield
    until("the request", lambda: page.evaluate("held.length"))
    page.evaluate(RELEASE)


def spread_batch(ages_in_hours, compressed, value=b"v"):
    now = int(time.time() * 1000)
    times = [now - hours * HOUR_MS for hours in ages_in_hours]
    tail = wire.varint(-1) + wire.varint(len(value)) + value + b"\0"
    bodies = [b"\0" + wire.varint(at - times[0]) + wire.varint(i) + tail for i, at in enumerate(times)]
    records = b"".join(wire.varint(len(body)) + body for body in bodies)
    batch = bytearray(wire.batch(bodies, gzip.compress(records) if compressed else records, attributes=int(compressed), time=times[0]))
    struct.pack_into(">q", batch, 35, max(times))
    struct.pack_into(">I", batch, 17, wire.crc32c(bytes(batch[21:])))
    return bytes(batch)


@pytest.mark.parametrize("topic", ["plain", "gzip"])
def test_the_time_lag_is_that_of_the_next_record_in_a_batch(node, page, topic):
    def wait_for_lag(hours):
        until(f"{hours} h", lambda: page.texts('#table-offsets [data-label="Time lag"]') == [f"{hours} h"])
        until("the metric", lambda: [s // 3600 for s in monitoring.Metrics(node).values("kraft_consumer_group_lag_seconds", group=topic)] == [hours])

    brokers = replicated.Brokers([node])
    brokers.create_topic(topic, [[1]])
    brokers.produce(topic, spread_batch([20, 17, 19, 14, 11], topic == "gzip"))
    page.visit(f"group={topic}")
    for offset, hours in (1, 17), (2, 19), (0, 20):
        monitoring.commit([node], topic, topic, offset)
        wait_for_lag(hours)
    admin(node, f"topics trim {topic} --partition 0 --before 3 --yes")
    wait_for_lag(14)
    brokers.produce(topic, spread_batch([3, 8], topic == "gzip"))  # its header shows one time only
    monitoring.commit([node], topic, topic, 6)
    wait_for_lag(8)


def lag_hours(node, group):
    return sorted(row["lag_ms"] // HOUR_MS for row in monitoring.rows(node, "offsets", group=group) if row["lag_ms"] is not None)


@pytest.mark.parametrize(("ages", "walked"), [([20] * 20 + [11], 3), ([11] + [20] * 20, 0)])
def test_a_survey_unpacks_only_so_much_and_then_trusts_the_headers(cluster, ages, walked):
    node = monitoring.single(cluster)
    brokers = replicated.Brokers([node])
    brokers.create_topic("big", [[1]] * 6)
    batch = spread_batch(ages, True, bytes(500000))
    for partition in range(6):
        brokers.produce("big", batch, partition)
    monitoring.commit([node], "big", "big", 19, partitions=6)
    until("the lag", lambda: len(lag_hours(node, "big")) == 6)
    assert lag_hours(node, "big") == [11] * (6 - walked) + [20] * walked


def test_many_batches_that_compaction_has_emptied_leave_a_time_lag(cluster):
    node = monitoring.single(cluster, {"log.cleaner.backoff.ms": 100, "log.initial.task.delay.ms": 0})
    brokers = replicated.Brokers([node])
    brokers.create_topic("emptied", [[1]])
    now = int(time.time() * 1000)
    keyed = wire.record(0, b"v", b"key")
    for producer in range(30):  # the last batch of each producer stays, without its records
        brokers.produce("emptied", wire.batch(records=keyed, producer=(1000 + producer, 0, 0), time=now - 5 * HOUR_MS))
    brokers.produce("emptied", wire.batch(records=keyed, time=now))
    admin(node, "topics alter emptied -c cleanup.policy=compact -c max.compaction.lag.ms=1000 --yes")
    until("the compaction", lambda: len(admin(node, "consume emptied --from-beginning --exit-eof").stdout.split()) <= 2)
    monitoring.commit([node], "emptied", "emptied", 0)
    until("the lag", lambda: [row["lag"] for row in monitoring.rows(node, "offsets", group="emptied")] == [31])
    assert lag_hours(node, "emptied") == [5]


def test_a_dead_node_leaves_a_verdict_on_writes_and_the_way_to_another_console(cluster, background):
    brokers = monitoring.trio(cluster)
    brokers.create_topic("orders", [[1, 2, 3]])
    with Console(background, brokers[1]) as page:
        page.emulate(800, "light")
        brokers[3].kill()
        for fragment in "", "brokers", "topic=orders":
            page.visit(fragment)
            until("the verdict", lambda: any(text.startswith("With broker 3 down, writes still succeed") for text in in_sight(page, "#health p")))
        page.picture("verdict")
        brokers[1].kill()
        other = f"http://{kraft.HOST}:{brokers[2].http_port}/"
        until("the other console", lambda: in_sight(page, "#health a") == [other])
        assert page.texts("#source")[0].startswith("Node 1 last answered at ")
        page.picture("own-node-dead")
        remote = {"node": 4, "host": "127.0.0.1", "port": 9404, "tls": True, "machine": "host4"}
        assert page.evaluate("otherConsole(arguments[0]).innerHTML", remote) == "Node 4: https://127.0.0.1:9404/ on host4"
        page.click("#health a")
        until("its page", lambda: page.texts("#source") == ["Live from node 2"] and page.texts("h2 bdi") == ["orders"])


def test_the_time_of_a_reset_is_whole(node, page):
    fill_topic(node, "timed")
    monitoring.commit([node], "timed", "timed", 1)
    show(page, "group=timed", "#table-offsets td")
    page.open("Reset offsets")
    page.enter("[name=to]", "time")
    for width in 1440, 800, 640:
        page.emulate(width, "light")
        page.picture(f"reset-time-{width}")
        shown, needed = page.evaluate("""(() => {
            const field = document.querySelector("dialog [name=time]"), free = document.body.appendChild(field.cloneNode());
            const widths = [field.offsetWidth, free.offsetWidth];
            free.remove();
            return widths;
        })()""")
        assert shown >= needed


def test_keys_get_the_room_that_other_columns_leave(node, page):
    brokers = replicated.Brokers([node])
    values = {"orders": b'{"status": "paid", "note": "%s"}' % (b"x" * 200), "flags": b"1"}
    keys = {"orders": b"customer-000012345", "flags": b"customer-3f2b8c1e-7a44-4d0b-9c55-0e1d"}
    for topic, value in values.items():
        brokers.create_topic(topic, [[1]])
        brokers.produce(topic, viewing.batch([(keys[topic], value, [])] * 3, time=int(time.time() * 1000)))
        page.emulate(800, "light")
        show(page, f"topic={topic}&tab=records", ".record")
        page.picture(f"keys-{topic}")
        assert page.evaluate('[...document.querySelectorAll("summary > :nth-child(-n + 4)")].filter(e => e.scrollWidth > e.clientWidth).length') == 0


def test_a_long_name_hides_no_column(node, page):
    long = "wide." + "payments.eu-central-1." * 3 + "v2"
    admin(node, "topics create wide")
    hidden = {}
    for width in 1440, 800:
        page.emulate(width, "light")
        show(page, "topics&search=wide")
        hidden[width] = set(page.texts("th[hidden]"))
    admin(node, f"topics create {long}")
    for width, before in hidden.items():
        page.emulate(width, "light")
        show(page, "topics&search=wide", "td .long")
        page.picture(f"long-name-{width}")
        assert set(page.texts("th[hidden]")) <= before
        assert page.fits()
        assert page.evaluate('(e => e.scrollHeight <= e.clientHeight && e.scrollWidth <= e.clientWidth)(document.querySelector("td .long"))')


def confirm_after_preview(page, is_done):
    until("the preview", lambda: page.texts("dialog [role=status]") and has_focus(page, "dialog .danger"))
    assert not is_done()
    page.type(ENTER)
    until("the action", is_done)


def test_enter_waits_for_the_dry_run(node, page):
    page.visit("topics")
    for topic, keys in ("dropped", ENTER + ESCAPE), ("early", ENTER):
        page.open("Create a topic")
        with holding(page, "dry_run"):
            page.type(topic + keys)
        until("the end of the dialog", lambda: not page.texts("dialog"))
    until("its page", lambda: page.texts("h2 bdi") == ["early"])
    assert not monitoring.rows(node, "topics", topic="dropped")

    admin(node, "produce early", "a\n")
    page.open("Configure")
    with holding(page, "dry_run"):
        page.type(f"retention.ms\t1ms{ENTER}")
    until("the loss that nobody has seen yet", lambda: has_focus(page, "dialog .danger"))
    assert own_configs(node, "early") == {}
    page.type(ENTER)
    until("the config", lambda: own_configs(node, "early") == {"retention.ms": "1"} and not page.texts("dialog"))

    with holding(page, "dry_run"):
        page.open("Delete")
        page.type(f"early{ENTER}")
    confirm_after_preview(page, lambda: not monitoring.rows(node, "topics", topic="early"))


def test_an_early_enter_resets_no_offsets(node, page):
    fill_topic(node, "hasty")
    monitoring.commit([node], "hasty", "hasty", 1)
    show(page, "group=hasty", "#table-offsets td")
    page.open("Reset offsets")
    page.enter("[name=to]", "offset")
    focus(page, "dialog [name=amount]")
    with holding(page, '"at":2'):
        page.enter("[name=amount]", "2")
        page.type(ENTER)
    confirm_after_preview(page, lambda: monitoring.rows(node, "offsets", group="hasty")[0]["committed"] == 2)


def test_an_early_enter_denies_nothing(cluster, background):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    node = monitoring.single(cluster, {**viewing.ACTIONS_ON, **settings})
    with Console(background, node) as page:
        page.visit("acls")
        page.open("Add an ACL")
        page.type("bob")
        page.enter("[name=permission]", "DENY")
        with holding(page, "dry_run"):
            page.enter("[name=resource]", "orders")
            page.type(ENTER)
        confirm_after_preview(page, lambda: "User:bob" in admin(node, "acls list").stdout)


def test_a_double_click_opens_one_dialog(page):
    def click(number):
        for kind in "mousePressed", "mouseReleased":
            page.devtools("Input.dispatchMouseEvent", type=kind, x=box["x"] + 9, y=box["y"] + 9, button="left", clickCount=number)

    page.visit("topics")
    focus(page, ".head .action")
    box = page.evaluate("document.activeElement.getBoundingClientRect().toJSON()")
    with holding(page, "overview"):
        click(1)
        click(2)
    until("the dialog", lambda: page.texts("dialog"))
    page.type("once")
    until("the dry run", page.can_submit)
    assert len(page.texts("dialog")) == 1
    click(2)  # as if the dialog had opened between the two clicks
    assert has_focus(page, "dialog [name=topic]")


def test_the_focus_survives_refreshes_and_actions(node, page):
    fill_topic(node, "focus-b")
    show(page, "topics&search=focus")
    focus(page, 'td a[title="focus-b"]')
    admin(node, "topics create focus-a")
    until("the new first row", lambda: page.texts("td:first-child") == ["focus-a", "focus-b"])
    assert has_focus(page, 'td a[title="focus-b"]')
    page.type(ENTER)
    until("the topic's page", lambda: page.texts("h2 bdi") and has_focus(page, "#heading"))

    focus(page, ".tabs a:last-child")
    page.type(ENTER)
    until("the tab", lambda: has_focus(page, ".tabs a:last-child[aria-current=true]"))
    edit = '[data-row*="retention.ms"]:not([data-row*=".retention"]) button'
    focus(page, edit)
    page.type(ENTER)
    until("the dialog", lambda: page.texts("dialog"))
    page.enter("[autofocus]", "30d")
    page.submit("Save")
    until("the new value", lambda: "30 d" in page.texts("td .aside"))
    assert has_focus(page, edit)

    focus(page, "#actions .risky:last-child")
    page.type(ENTER)
    until("the dialog", lambda: page.texts("dialog"))
    page.type("focus-b")
    page.submit("Delete the topic")
    until("the list", lambda: has_focus(page, "#table-topics"))

    show(page, "history&search=focus-b")
    focus(page, "#table-history .action")
    page.type(ENTER)
    until("the dialog", lambda: page.texts("dialog"))
    page.submit("Undo")
    until("the history", lambda: has_focus(page, "#table-history"))

    show(page, "autopilot")
    focus(page, "#autopilot th:nth-child(2) button")
    page.evaluate("cards[0].load()")
    assert has_focus(page, "#autopilot th:nth-child(2) button")


def test_dialogs_name_the_controls_of_the_console(node, page):
    def advice():
        text = " ".join(page.texts("dialog p"))
        assert "kraft-admin" not in text
        assert "--as" not in text
        return text

    fill_topic(node, "advised")
    monitoring.commit([node], "advised", "advised", 1)
    for fragment, label in ("group=advised", "Reset offsets"), ("group=advised", "Delete"), ("topic=advised", "Empty"), ("topic=advised", "Delete"):
        show(page, fragment, "#table-offsets td")
        page.open(label)
        until("the way back", lambda: "press Undo on the History page" in advice())
    assert "press Accept on the History page" in advice()
    admin(node, "topics delete advised --yes")
    fill_topic(node, "advised")
    show(page, "history&search=advised", "#table-history td")
    page.open("Undo", "#table-history tbody")
    until("the refusal", lambda: "Choose a free one in the field above." in advice())
    page.type(ESCAPE)
    page.open("Accept", "#table-history tbody")
    until("the dry run", page.can_submit)
    assert "Undo brings it back. Accept erases" in advice()


def test_a_name_that_reads_like_advice_stays_as_it_is(node, page):
    group = "again with --as NAME"
    fill_topic(node, "worded")
    monitoring.commit([node], group, "worded", 1)
    show(page, "group=again+with+--as+NAME", "#table-offsets td")
    page.open("Delete")
    until("the preview", page.can_submit)
    assert "another name" not in "".join(page.texts("dialog p"))
    page.submit("Delete the group")
    show(page, "history&search=again", "#table-history .action")
    assert group in page.texts('#table-history [data-label="What"]')[0]
    page.open("Undo", "#table-history tbody")
    until("the preview", page.can_submit)
    assert group in page.texts("dialog p")[0]
    assert "another name" not in "".join(page.texts("dialog p"))


def test_a_reload_keeps_both_tables_of_the_history_and_an_undo_is_no_creation(node, page):
    for topic in "lost", "other":
        fill_topic(node, topic)
        admin(node, f"topics delete {topic} --yes")
    show(page, "history")
    for table, text in ("timeline", "topic lost"), ("history", "lost"):
        focus(page, f"#table-{table} input")
        page.type(text)
    page.call("/refresh")
    until("the entry", lambda: len(page.texts("#table-history tbody tr")) == 1)
    assert page.evaluate('[...document.querySelectorAll("#cards input")].map(e => e.value)') == ["lost", "topic lost"]
    (entry,) = page.texts('#table-history [data-label="ID"]')
    page.open("Undo", "#table-history tbody")
    page.submit("Undo")
    told = [f"topic lost was restored by the undo of entry {entry}", "topic lost was deleted", "topic lost was created with 1 partition"]
    until("the timeline", lambda: page.texts('#table-timeline [data-label="What"]') == told)


def test_a_retention_is_not_rounded_and_needs_a_unit(node, page):
    page.visit("topics")
    page.open("Create a topic")
    page.type("kept")
    for key, hint in ("retention.bytes", "24MB, 24GB or 24B"), ("retention.ms", "24h, 24d or 24ms"):
        page.enter(f'[name="{key}"]', "24")
        assert page.texts("dialog .hint") == [f"Give {key} a unit, such as {hint}."]
        assert not page.can_submit()
        page.enter(f'[name="{key}"]', "-1")
    page.enter('[name="retention.ms"]', "25h")
    until("the effect", lambda: "".join(page.texts(".effect")).endswith("deleted after 25 h."))
    page.submit("Create")
    until("the heading", lambda: "retention 25 h" in page.texts("#facts > span"))
    show(page, "topics&search=kept")
    assert page.texts('[data-label="Retention"]') == ["25 h"]
    show(page, "topic=kept&tab=config")
    assert "25 h" in page.texts("td .aside")
    page.open("Configure")
    page.enter("[name=value]", "24")
    assert page.texts("dialog .hint")[0].startswith("Give retention.ms a unit")
    admin(node, "topics alter kept -c retention.ms=26h")
    show(page, "history&timeline.search=topic+kept", "#table-timeline td")
    until("the change", lambda: any("(25 h)" in text and "(26 h)" in text for text in page.texts("#table-timeline td")))
    times = [0, 1500, 90 * 60000, 48 * HOUR_MS, 169 * HOUR_MS, 365 * 24 * HOUR_MS]
    assert page.evaluate("arguments[0].map(configTime)", times) == ["0 ms", "1 s 500 ms", "90 min", "2 d", "7 d 1 h", "365 d"]

# SPDX-License-Identifier: Apache-2.0
"""In Chromium: why a group lags, a day of plots, users, quotas, sorting, and what the console says about trouble."""

import itertools
import shutil
import time
from pathlib import Path

import pytest

import kraft
import monitoring
import replicated
import viewing
import wire
from browser import Browser
from monitoring import AWKWARD, until

pytestmark = [
    pytest.mark.extended,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not shutil.which("chromedriver"), reason="chromedriver is not installed; run deploy/setup.sh extended"),
]

ODD, ODD_SHOWN = "<img src=x>\x1b[2Jevil", "<img src=x>\\u001b[2Jevil"


@pytest.fixture(scope="module")
def node():
    with kraft.Cluster() as cluster:
        node = monitoring.single(cluster, viewing.ACTIONS_ON)
        kraft.admin(node.address, "topics", "create", "orders", "-p", "12")
        kraft.admin(node.address, "topics", "create", "mail", "-p", "1")
        kraft.admin(node.address, "produce", "mail", input="x\n" * 50000)
        yield node


@pytest.fixture
def page(node, background):
    with Browser(background) as page:
        page.emulate(1440, "light", 700)
        page.call("/url", url=f"http://{kraft.HOST}:{node.http_port}/")
        yield page


def go(page, **place):
    page.evaluate("location.hash = hashOf(arguments[0])", place)


def column(page, label):
    return page.texts(f'td[data-label="{label}"]')


def picture(page, name):
    Path(kraft.BUILD, "test-logs").mkdir(exist_ok=True)
    page.screenshot(Path(kraft.BUILD, "test-logs", f"console-{name}.png"))
    assert page.fits()
    assert not page.texts("img")


def test_a_stuck_partition_is_marked(node, page):
    brokers = replicated.Brokers([node])
    brokers.create_topic("parcels", [[1], [1]])
    for partition in 0, 1:
        brokers.produce("parcels", wire.batch([b"v"] * 9), partition)
    go(page, group="dispatch")
    for _ in range(2):  # two commits of an offset give a rate
        time.sleep(0.01)
        monitoring.commit([node], "dispatch", "parcels", 1, 2)
    until("a standstill", lambda: [row["outlook"] for row in monitoring.rows(node, "groups", group="dispatch")] == ["not reading"])
    for offset in 5, 9:  # until the group has caught up in one partition, the other may only wait for its turn
        time.sleep(0.01)
        monitoring.commit([node], "dispatch", "parcels", offset, 1)
    until("the mark", lambda: column(page, "Committed") == ["stuck 1", "9"])
    picture(page, "group-stuck")
    kraft.admin(node.address, "groups", "delete", "dispatch")
    until("the deletion", lambda: not monitoring.rows(node, "groups", group="dispatch"))


def test_a_group_shows_its_outlook_its_rebalances_and_a_day(node, page):
    offsets = itertools.count(0, 20)
    monitoring.add_awkward_group([node], "mail")
    go(page, groups="")

    def catches_up():
        monitoring.commit([node], ODD, "mail", next(offsets))
        return any(text.startswith("catches up in ") for text in column(page, "Outlook"))

    until("the estimate", catches_up)
    assert dict(zip(column(page, "Group"), column(page, "Rebalances/h"), strict=True)) == {ODD_SHOWN: "0", AWKWARD: "1"}
    assert column(page, "Written") == ["0/s"] * 2
    picture(page, "groups-outlook")
    go(page, group=AWKWARD)
    until("the cause", lambda: page.texts("#table-rebalances td")[1:] == ["1", AWKWARD, kraft.HOST, "joined"])
    assert "1 rebalance in the last hour" in page.texts("#facts > span")
    until("the lag by topic", lambda: page.texts("#table-group-topics td")[:3] == ["mail", "1", "50,000"])
    page.click("#span-day")
    until("the day", lambda: page.evaluate("day.points.at(-1)?.lag") == 50000)
    picture(page, "group-rebalances")
    go(page)
    until("the cluster's day", lambda: page.evaluate('"produce_p99_us" in (day.points[0] ?? {})'))
    page.evaluate("""(day.points = Array.from({length: 1440}, (_, i) =>
        ({...day.points[0], time: i * 60000, bytes_in: Math.round(1e6 * (1.2 + Math.sin(i / 200)))})), drawPlots())""")
    assert "last 24 h" in page.texts(".plot.bytes_in span")
    picture(page, "day")


def test_users_and_quotas_are_listed_and_all_tables_sort(node, page):
    for user, limit in ((ODD, "producer_byte_rate=2000000"), ("alice", "request_percentage=12.5")):
        kraft.admin(node.address, "users", "set", user, "--mechanism", "SCRAM-SHA-512", input="hunter2hunter2")
        kraft.admin(node.address, "quotas", "set", "--user", user, "--default-client", "--quota", limit)
    go(page, users="")
    until("the users", lambda: column(page, "User") == [ODD_SHOWN, "alice"])
    picture(page, "users")
    go(page, quotas="")
    until("the quotas", lambda: column(page, "Limit on each broker") == ["2.00 MB/s", "12.5%"])
    for _ in range(2):
        page.click("th:last-child button")
    until("the order", lambda: column(page, "User") == ["alice", ODD_SHOWN])
    picture(page, "quotas")

    go(page, autopilot="")
    until("the load", lambda: page.texts("#autopilot th button"))
    page.click("#autopilot th:nth-child(5) button")
    page.evaluate("cards[0].load()")
    assert page.texts("#autopilot [aria-sort=ascending]") == ["Stored"]
    picture(page, "autopilot-sorted")
    monitoring.commit([node], "billing", "orders", 0, 12)
    go(page, group="billing")
    until("the group", lambda: page.texts("#table-offsets td"))
    page.click("#actions .button")
    until("the preview", lambda: page.texts("dialog .preview td"))
    for _ in range(2):
        page.click("dialog th:nth-child(2) button")
    assert page.texts("dialog td:nth-child(2)") == [str(n) for n in reversed(range(12))]
    picture(page, "preview-sorted")


def test_clients_sort_by_the_second_lines_of_their_cells(node, page):
    def order():
        return [name for name in page.texts("#table-clients .name") if name in ("few", "many")]

    with monitoring.Named(node.port, "few") as few, monitoring.Named(node.port, "many") as many:
        few.produce("orders", wire.batch([b"v"]))
        many.produce("orders", wire.batch([b"v" * 5000]))
        go(page, clients="", sort="host")
        until("the link's order", lambda: page.texts("[aria-sort=ascending] button:not(.unsorted)") == ["Host"] and order() == ["few", "many"])
        page.click("th [value=total_in]")
        until("the largest first", lambda: order() == ["many", "few"])
        picture(page, "clients-sorted")


def test_a_mirror_without_a_source_is_not_green_and_advice_follows_its_problem(node, page):
    (closed,) = kraft.free_ports(1)
    for name in ("east", "west"):
        kraft.admin(node.address, "mirror", "create", name, "--source", f"{kraft.HOST}:{closed}", "--topics", name)
    go(page, mirrors="")
    until("the state", lambda: page.texts("#table-mirrors .state.critical") == ["source not reached"] * 2)
    assert len(page.texts('#table-mirrors [data-label$="ag"] .unknown')) == 4
    assert [(row["lag_records"], row["lag_ms"]) for row in monitoring.rows(node, "mirrors")] == [(0, 0)] * 2  # as in 0.5.0
    until("both problems", lambda: len(page.texts("#health a")) > 1)
    lines = page.texts("#health p")
    assert lines[0].startswith("Next: ")
    assert lines[-1].startswith("Also: ")
    picture(page, "mirror-unreached")

# SPDX-License-Identifier: Apache-2.0
"""The manual's site refuses broken links, and works in Chromium from its files alone. KRAFT_SITE names one that is built already."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import kraft
import pytest
from browser import ENTER, Browser
from monitoring import until

TOP = Path(kraft.TOP)
PROCEDURES = {
    'slow producer': 'repair/slow-producer',
    'hot partition': 'repair/hot-partition',
    'message too large': 'repair/message-too-large',
    'LoadBalancer': 'start/external-clients',
    'restore': 'prepare/backup',
}
pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]


@pytest.fixture(scope='module')
def built(tmp_path_factory):
    if 'KRAFT_SITE' in os.environ:
        return Path(os.environ['KRAFT_SITE']).resolve()
    folder = tmp_path_factory.mktemp('site')
    subprocess.run([TOP / 'tools/site/build.sh', folder], check=True)
    return folder


@pytest.fixture
def page(built, background):
    if not shutil.which('chromedriver'):
        pytest.skip('chromedriver is not installed; run deploy/setup.sh extended')
    with Browser(background) as browser:
        browser.emulate(1400, 'light')
        browser.call('/url', url=(built / 'index.html').as_uri())
        wait_for(browser, 'docs/README')
        yield browser


def wait_for(page, name):
    until(name, lambda: page.evaluate('location.pathname.endsWith(arguments[0]) && document.readyState === "complete"', f'/{name}.html'))


def targets(page, selector):
    return page.evaluate('[...document.querySelectorAll(arguments[0])].map(a => a.href.split("#")[0])', selector)


def test_the_first_result_of_a_search_is_its_procedure(built, page):
    for phrase, name in PROCEDURES.items():
        page.evaluate('document.querySelector(".sidebar-search").focus()')
        page.type(phrase + ENTER)
        until(f'results for {phrase}', lambda: any(page.texts('.search-summary')))
        assert targets(page, 'ul.search a')[:1] == [(built / f'docs/{name}.html').as_uri()], page.texts('ul.search a')
        page.click('ul.search a')
        wait_for(page, f'docs/{name}')
        assert page.texts('article pre')


def test_the_sidebar_has_every_page_in_the_order_of_the_index(built, page):
    assert targets(page, '.sidebar-tree .toctree-l1 > a') == targets(page, 'article section section a.reference')
    pages = {(built / path.relative_to(TOP)).with_suffix('.html').as_uri() for path in TOP.glob('docs/*/**/*.md')}
    assert pages - set(targets(page, '.sidebar-tree a')) == set()


@pytest.mark.parametrize(('old', 'name', 'anchor'), [
    ('operations.html', 'operate/operations', ''), ('operations.html#replace-a-controller', 'scale/controllers', '#replace-a-controller')])
def test_a_path_that_a_release_prints_leads_to_its_page(built, page, old, name, anchor):
    page.call('/url', url=f'{built.as_uri()}/docs/{old}')
    wait_for(page, f'docs/{name}')
    assert page.evaluate('location.hash') == anchor


def test_all_that_a_page_loads_is_in_the_site(built):
    loaded = {path.parent / name for path in built.rglob('*.html')
              for name in re.findall(r'<(?:script|img|link)\b[^>]* (?:src|href)="([^"?#]+)', path.read_text())}
    assert loaded and [path for path in loaded if not path.is_file()] == []


@pytest.mark.parametrize(('link', 'status'), [
    ('[it](page.md#there)', 0), ('[it](page.md#gone)', 1), ('[it](#gone)', 1), ('[it](gone.md)', 1), ('![it](gone.svg)', 1)])
def test_a_broken_link_fails_the_check(tmp_path, link, status):
    shutil.copytree(TOP / 'tools/site', tmp_path / 'tools/site')
    shutil.copy(TOP / 'meson.build', tmp_path)
    (tmp_path / 'build').symlink_to(TOP / 'build')  # for Sphinx
    (tmp_path / 'docs').mkdir()
    (tmp_path / 'docs/README.md').write_text(f'# Manual\n\n{link}\n\n## Guide\n\n- [Page](page.md)\n')
    (tmp_path / 'docs/page.md').write_text('# Page\n\n## There\n')
    done = subprocess.run([tmp_path / 'tools/site/build.sh', '--check'], capture_output=True, text=True, check=False)
    assert (done.returncode, 'gone' in done.stderr) == (status, status != 0), done.stderr

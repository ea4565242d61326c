# SPDX-License-Identifier: Apache-2.0
"""The manual stays true and short: its commands exist and run, its links lead somewhere, and the guide keeps to tasks.

Its worked examples run in tests/cluster/manual, the programs that it prints in tests/clients, and the steps of the security page in test_docker.py.
"""
import functools
import re
import subprocess
import sys
from pathlib import Path

import examples
import kraft
import pytest
import releases

TOP = Path(kraft.TOP)
DOCS = TOP / 'docs'
INDEX = DOCS / 'README.md'
MANUAL = [TOP / 'README.md', TOP / 'SECURITY.md', TOP / 'CONTRIBUTING.md', *sorted(DOCS.glob('**/*.md'))]
PAGE_WORDS_MAX = 1500
LINK = r'\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)'


def guide():
    """The README, the index and the pages that it lists under "Guide"."""
    section = INDEX.read_text().split('## Guide')[1].split('\n## ')[0]
    return [TOP / 'README.md', INDEX, *(DOCS / path for path, _ in re.findall(LINK, section))]


def found_in_guide(pattern):
    return [f'{page.name}: {hit}' for page in guide() for hit in re.findall(pattern, re.sub(LINK, ']', page.read_text()))]


def anchors(page):
    return {re.sub(r'[^\w -]', '', title.lower()).replace(' ', '-') for title in re.findall(r'^#+ (.*)', page.read_text(), re.M)}


def test_no_link_is_dead():
    dead = []
    for page in [*MANUAL, TOP / 'raft/README.md', *TOP.glob('tests/*/README.md')]:
        for path, anchor in re.findall(LINK, page.read_text()):
            target = page.parent / path if path else page
            if not target.exists() or (anchor and anchor not in anchors(target)):
                dead.append(f'{page.name}: {path}#{anchor}')
    assert dead == []


def test_the_index_lists_every_page():
    """The reference of kraft-admin lists its own pages."""
    listed = {(index.parent / path).resolve() for index in (INDEX, DOCS / 'reference/commands/kraft-admin.md')
              for path, _ in re.findall(LINK, index.read_text())}
    assert [page.name for page in MANUAL if page != INDEX and page.resolve() not in listed] == []


def is_in(docs, path, anchor):
    return (docs / path).is_file() and anchor in anchors(docs / path) | {''}


def pages_without_folder(source):
    """Messages that are short of space name a page alone, as in: 'Replace a controller' (controllers.md)."""
    found = re.findall(r"(?:'([A-Z][\w ]+)' (?:in )?|[a-z] )\(?([a-z-]+\.md)\b", source)
    return [(name, heading.lower().replace(' ', '-')) for heading, name in found]


def test_the_pages_that_messages_name_without_a_folder_have_their_headings():
    files = [path for folder in ('core', 'net', 'raft', 'storage', 'tools') for path in (TOP / folder).rglob('*.[ch]')]
    named = {link for path in files for link in pages_without_folder(path.read_text())}
    assert ('controllers.md', 'replace-a-controller') in named
    assert [(name, anchor) for name, anchor in named if not any(is_in(folder, name, anchor) for folder in DOCS.iterdir())] == []


def test_every_path_that_the_last_release_prints_leads_somewhere():
    """C comments, pages of the source tree and its setup script name the manual of their own tree, so they are left out."""
    folders = ['core', 'deploy', 'net', 'raft', 'storage', 'tools', ':!*.md', ':!deploy/setup.sh', ':!tools/generate', ':!tools/site']
    found = subprocess.run(['git', '-C', TOP, 'grep', '-hF', '.md', releases.LAST.commit, '--', *folders], capture_output=True, text=True, check=False)
    if found.returncode > 1:
        pytest.skip(f'commit {releases.LAST.commit} is not in this checkout')
    source = re.sub(r'(?m)(?:^| )// .*', '', found.stdout)
    named = set(re.findall(r'\bdocs/([\w/-]+\.md)#?([\w-]*)', source))
    assert named
    assert [link for link in named if not is_in(DOCS, *link)] == []
    assert [link for link in pages_without_folder(source) if not any(is_in(place, *link) for place in DOCS.iterdir())] == []


def test_the_pages_that_the_source_names_exist():
    files = [path for folder in ('core', 'deploy', 'net', 'raft', 'storage', 'tools') for path in (TOP / folder).rglob('*') if path.is_file()]
    named = {name.decode() for path in files for name in re.findall(rb'\bdocs/[\w/-]+\.md', path.read_bytes())}
    assert len(named) > 20
    assert [name for name in named if not (TOP / name).exists()] == []


def test_the_pages_that_the_alert_rules_name_exist():
    named = re.findall(r'docs/([\w/-]+\.md)#?([\w-]*)', (TOP / 'deploy/monitoring/alerts.yml').read_text())
    assert ('repair/dead-broker.md', '') in named
    assert [(page, anchor) for page, anchor in named if anchor not in anchors(DOCS / page) | {''}] == []


@pytest.mark.parametrize(('alert', 'warning'), [
    ('KraftReplicaDamaged', 'Do not delete the damaged files'), ('KraftUnderReplicated', 'Restart no other broker')])
def test_an_alert_warns_of_the_step_that_would_make_it_worse(alert, warning):
    (rule,) = [rule for rule in (TOP / 'deploy/monitoring/alerts.yml').read_text().split('- alert: ') if rule.startswith(f'{alert}\n')]
    assert warning in re.search(r'runbook: .*', rule)[0]


def earlier_releases_in(text):
    """The versions below the first heading of the release notes, with or without a patch level. A time or a size is no version."""
    _, *earlier = re.findall(r'^## (\d+\.\d+)', (DOCS / 'reference/releases.md').read_text(), re.M)
    return re.findall(rf'(?<![\d.])(?:{"|".join(map(re.escape, earlier))})(?:\.\d+)?(?!\.?\d| ?(?:m?s|[kMG]B)\b)', text)


def test_only_the_upgrade_page_names_an_earlier_release():
    assert earlier_releases_in('Kraft 0.1, or 0.4.0. Not 0.3 s, 0.4s, 0.11, 10.1.2.3 or 0.2 MB') == ['0.1', '0.4.0']
    assert {page.name for page in guide() if earlier_releases_in(page.read_text())} == {'upgrading.md'}
    assert [hit for hit in found_in_guide(r'(?i)\b(?:older|earlier) (?:Kraft|release)\b') if not hit.startswith('upgrading.md')] == [
        'problems.md: older release']  # the problem mixed_releases


@pytest.mark.parametrize(('term', 'name'), [
    ('disaster recovery', 'repair/lost-site.md'), ('high availability', 'prepare/failover.md'), ('mTLS', 'secure/tls.md'), ('mutual TLS', 'secure/tls.md'),
    ('RBAC', 'secure/authorization.md'), ('port-forward', 'records/console.md'), ('uninstall', 'start/install.md')])
def test_a_term_of_the_field_leads_to_its_page(term, name):
    """The first line of the index that has the term links to the page, which has it before its second section."""
    line = next(line for line in INDEX.read_text().splitlines() if term.lower() in line.lower())
    assert re.findall(LINK, line) == [(name, '')]
    assert term.lower() in ''.join((DOCS / name).read_text().split('\n## ')[:2]).lower()


def test_the_index_gives_each_page_of_the_guide_a_line():
    lines = re.findall(r'^- \[.+\]\(\w+/([\w-]+\.md)\): \w', INDEX.read_text(), re.M)
    assert sorted(lines) == sorted({page.name for page in guide()} - {'README.md'})


def test_no_page_of_the_guide_outgrows_one_task():
    """Only prose counts, so that no page has to pay for its examples and tables."""
    def words(page):
        text = re.sub(r'```.*?```', '', page.read_text(), flags=re.S)
        return len(re.sub(r'^\|.*', '', text, flags=re.M).split())
    assert {page.name: words(page) for page in guide() if words(page) > PAGE_WORDS_MAX} == {}


def test_the_guide_names_no_source_file():
    """Users run the files in deploy/ and tests/run.sh, so the guide may name those."""
    assert found_in_guide(r'(?<![\w/.-])(?:core|net|raft|storage|tools/(?!generate/(?:alerts|problems))|tests/(?!run\.sh))(?:/|(?<=/))[\w/.-]+') == []
    assert found_in_guide(r'\b\w+\.[ch]\b(?!\.)|\btest_\w+\.py') == []


def test_a_link_of_the_guide_names_its_subject():
    assert found_in_guide(r'(?i)\[(?:the )?(?:reference|here|this)\]') == []


def test_the_guide_names_no_benchmark_row():
    codes = set(re.findall(r'\b[A-Z]\d{1,2}[a-z]?\b', (TOP / 'tests/bench/README.md').read_text())) - {'S3'}  # also the object store
    assert len(codes) > 50
    assert found_in_guide(rf'--rows\b|\b(?:{"|".join(codes)})\b') == []


def test_source_files_that_the_internals_name_exist():
    """A path may start at any folder, as each page says."""
    sources = [path for folder in ('core', 'net', 'raft', 'storage', 'tools', 'tests') for path in (TOP / folder).rglob('*.[ch]')]
    pages = [DOCS / 'architecture.md', *DOCS.glob('internals/*.md')]
    named = {name for page in pages for name in re.findall(r'`(\w+/[\w/]+\.[ch])`', page.read_text())}
    assert named
    assert [name for name in named if not any(str(path).endswith(f'/{name}') for path in sources)] == []


def test_the_table_of_features_has_all_their_folders():
    rows = re.findall(r'^\|[^|]*\| `(\w+)/` \|([^|]*\|[^|]*)\|', (DOCS / 'architecture.md').read_text(), re.M)
    assert len(rows) > 10
    for name, layers in rows:
        found = {str(path.parent.relative_to(TOP)) for top in ('core', 'net', 'raft', 'storage', 'tools') for path in (TOP / top).rglob(name)}
        assert found == set(re.findall(r'`(.+?)`', layers)), name


@pytest.mark.parametrize('name', ['alerts', 'problems'])
def test_a_generated_page_follows_its_source(name):
    """The generator of the alerts' page also fails if a rule's runbook differs from the next steps of its problems."""
    page = subprocess.run([sys.executable, TOP / f'tools/generate/{name}_manual.py'], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert examples.page_path(name).read_text() == page


@functools.cache
def help_of(program, *words):
    done = subprocess.run([kraft.tool(program), *words, '--help'], capture_output=True, text=True, timeout=60, check=False)
    return done.stdout if done.returncode == 0 else ''


def test_the_command_reference_follows_the_option_tables(tmp_path):
    """If this fails, run tools/generate/commands_manual.py."""
    def pages(folder):
        return {page.name: page.read_text() for page in folder.iterdir()}
    subprocess.run([sys.executable, TOP / 'tools/generate/commands_manual.py', '--build', kraft.BUILD, '--to', tmp_path], check=True)
    assert pages(DOCS / 'reference/commands') == pages(tmp_path)


@pytest.mark.parametrize('program', ['kraft-admin', 'kraft-dump', 'kraft-format', 'kraft-server'])
def test_the_reference_has_each_command_with_the_options_and_examples_of_its_help(program):
    def plain(text):
        return re.sub(r'[\s`\\|]', '', text)
    sections = [section for page in DOCS.glob('reference/commands/*.md') for section in page.read_text().split('\n## ')]
    common = (DOCS / f'reference/commands/{program}.md').read_text().split('\n## Common options')[1]
    commands = re.findall(r'^  ([a-z][a-z-]*(?: [a-z-]+)?)  ', help_of(program), re.M) or ['']
    assert commands != [''] or program == 'kraft-server'
    for command in commands:
        own, shared = help_of(program, *command.split()).split('\nCommon options:')
        usage = re.search(r'^Usage: (.*)', own, re.M)[1]
        (section,) = [section for section in sections if f'```text\n{usage}\n' in section]
        names = re.findall(r'^  (?:-\w, |    )?(--[\w-]+)', own, re.M)
        assert [name for name in names if not re.search(f'`{name}[ `]', section)] == [], command
        for usage_text, start, page_text in (own, 'kraft-', section), (shared, '-|kraft-', common):
            entries = re.findall(rf'^  (?:{start}).*(?:\n {{8,}}.*)*', usage_text, re.M)
            assert [entry for entry in entries if plain(entry) not in plain(page_text)] == [], command


def test_the_readme_and_the_release_notes_have_this_version():
    version = re.search(r"version: '(.*)'", (TOP / 'meson.build').read_text())[1]
    assert f'version {version}' in (TOP / 'README.md').read_text()
    assert f'\n## {version}\n' in (DOCS / 'reference/releases.md').read_text()


def test_every_command_and_option_exists():
    """Covers the commands in blocks and in running text."""
    wrong, seen = [], 0
    for page in MANUAL:
        text = page.read_text().replace('\\\n', ' ')
        lines = [line for kind, block in re.findall(r'```(sh|console)\n(.*?)```', text, re.S) for line in block.splitlines()
                 if kind == 'sh' or not re.match(r'kraft-[a-z -]+: ', line)]  # that begins a program's message
        for line in lines + re.findall(r'`(kraft-[^`\n]*)`', text):
            for program, rest in re.findall(r'(?<!tools/)\b(kraft-(?:admin|format|server|dump)) ([^|#)]*)', re.sub(r"'[^']*'|\$\([^)]*\)", 'X', line)):
                seen += 1
                words = re.match(r'(?:[a-z][a-z-]*(?: |$)){0,2}', re.sub(r'^-[PF] \S+ ', '', rest))[0].split()
                usage = help_of(program, *words)
                options = re.findall(r'(?<!\S)(?<!--sort )--?[a-zA-Z][\w-]*', rest)  # a column to sort by may begin with a minus
                unknown = [option for option in options if not re.search(rf'(?<![\w-]){option}(?![\w-])', usage)]
                if not usage or unknown:
                    wrong.append(f'{page.name}: {program} {rest} {unknown}')
    assert seen > 150
    assert wrong == []


def test_the_commands_of_the_concepts_page_do_what_it_says(cluster):
    node = cluster.single(extra={'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1})
    with examples.Page('concepts', cluster, node.address) as page:
        page.run('topics create', 'produce')
        page.run('consume', figures=['(?s)tea.*bread'])
        page.run('produce')
        page.until('groups describe', figures=[', lag 1 '])
        page.run('consume', figures=[r'\Ajam\n\Z'])


def test_an_example_may_differ_in_figures_but_not_in_words():
    example = examples.Example('', 'TOPIC   ID                      SIZE\norders  hTacZaZBRrqNnqbdDqkqcw  7.9 kB\n...\n1 broker is down: 4\n')
    real = 'TOPIC ID SIZE\n3 brokers are down: 1, 2, 13\norders 4L6g3nShT-eMCtK--X86sw 0 B\n'
    assert example.differences(real) == []
    assert example.differences(real.replace('SIZE', 'BYTES')) == [example.output.splitlines()[0]]
    assert example.differences(real.replace('down', 'up')) == ['1 broker is down: 4']
    assert example.differences(real, figures=['1 broker']) == ['1 broker']
    assert examples.Example('', '').differences(real) != []


def test_the_chart_has_copies_of_its_files_because_flux_drops_links():
    chart = TOP / 'deploy/helm/kraft'
    assert [path for path in chart.rglob('*') if path.is_symlink()] == []
    for name in 'monitoring/alerts.yml', 'monitoring/dashboard.json':
        original = TOP / 'deploy' / name
        assert (chart / 'files' / original.name).read_bytes() == original.read_bytes(), f'run: cp deploy/{name} deploy/helm/kraft/files/'

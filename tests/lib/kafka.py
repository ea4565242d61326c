# SPDX-License-Identifier: Apache-2.0
"""Apache Kafka's own client and tools, fetched by Maven once, as users of both would run them."""
import fcntl
import filecmp
import os
import shutil
import subprocess

import kraft

LIB = os.path.join(kraft.BUILD, 'kafka-lib')
HOME = os.path.join(kraft.TOP, 'tests', 'bench', 'kafka')
TOOLS = 'org.apache.kafka.tools.'
JVM = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']


def fetch(project, lib, *options):
    """Copies the jars of the pom.xml in `project` to `lib`, once for each text of it; returns their class path entry."""
    os.makedirs(lib, exist_ok=True)
    with open(os.path.join(lib, 'lock'), 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # test files run in parallel
        jars = [os.path.join(lib, n) for n in os.listdir(lib) if n.endswith('.jar')]
        pom, fetched = os.path.join(project, 'pom.xml'), os.path.join(lib, 'pom.xml')
        if not jars or (os.path.exists(fetched) and not filecmp.cmp(pom, fetched, shallow=False)):
            for jar in jars:  # of the release that it named before
                os.remove(jar)
            shutil.copy(pom, lib)
            subprocess.run(['mvn', '-q', '-B', 'dependency:copy-dependencies', f'-DoutputDirectory={lib}', *options], cwd=lib, check=True)
    return f'{lib}/*'


def classpath():
    return f'{fetch(HOME, LIB)}:{HOME}'


def command(*args, jars=None):
    """The command that runs a class or source file; `jars` takes the place of the broker's and the tools' jars."""
    return ['java', '-Xmx512m', *JVM, '-cp', f'{jars}:{HOME}' if jars else classpath(), *map(str, args)]


def java(*args, check=True, timeout=60, **options):
    """Runs a class or source file; returns the finished process."""
    done = subprocess.run(command(*args), capture_output=True, text=True, timeout=timeout, **options)
    if check:
        assert done.returncode == 0, f'{args}: {done.stdout[-2000:]}{done.stderr[-2000:]}'
    return done


def tool(name, *args, **options):
    """Runs one of Kafka's tools by the name of its class; returns what it printed."""
    return java(TOOLS + name, *args, **options).stdout


def compile_source(path, into):
    """javac, once; returns the class path entry."""
    made = os.path.join(into, os.path.basename(path).replace('.java', '.class'))
    if not os.path.exists(made) or os.path.getmtime(made) < os.path.getmtime(path):
        os.makedirs(into, exist_ok=True)
        subprocess.run(['javac', '-cp', classpath(), '-d', into, path], check=True)
    return into

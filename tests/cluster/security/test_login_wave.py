# SPDX-License-Identifier: Apache-2.0
"""Many TLS and SCRAM logins reach one loop at once. tests/unit/net/test_handshakes.c has the order in which they are served."""
import contextlib

import pytest

import certificates
import kraft
import login_wave
import sasl


@pytest.mark.slow
def test_a_wave_outlasts_the_time_limit_of_a_login_and_only_stalled_clients_are_closed(cluster, tmp_path):
    authority = certificates.Authority(tmp_path)
    settings = {**authority.issue('node').properties(), **sasl.listener_settings('SECURE', [login_wave.MECHANISM]),
                'num.network.threads': 1, 'kraft.sasl.login.timeout.ms': 3000}
    node = sasl.single(cluster, settings, SECURE='SASL_SSL').start()
    logins = login_wave.prepare((kraft.HOST, node.ports['SECURE']), authority.cert, 900)
    stalled, gone, eager = logins[:50], logins[50:100], logins[100:]
    with contextlib.ExitStack() as stack:
        for login in logins:
            stack.enter_context(login.socket)
            login.begin()
        for login in gone:
            login.socket.close()
        assert login_wave.finish(eager) == len(eager)
        for login in stalled:
            login.socket.settimeout(20)
            while login.socket.recv(16384):
                pass

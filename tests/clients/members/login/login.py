# SPDX-License-Identifier: Apache-2.0
"""The cases of test_logins.py for a Python library or kcat: login.py confluent|kafka-python|aiokafka|kcat."""
import asyncio
import contextlib
import json
import logging
import os
import subprocess
import sys
import time


def confluent(case):
    from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
    errors = []
    settings = {'bootstrap.servers': case['server'], 'security.protocol': 'SASL_SSL', 'ssl.ca.location': case['ca'], 'sasl.mechanism': case['mechanism'],
                'sasl.username': case['user'], 'sasl.password': case['secret'], 'error_cb': errors.append}
    if case['mechanism'] == 'OAUTHBEARER':
        settings['oauth_cb'] = lambda _: (case['secret'], time.time() + 600)
    producer = Producer(settings)
    producer.produce(case['topic'], b'ok')
    while producer.flush(0.1):
        if errors:
            raise KafkaException(errors[0])
    consumer = Consumer({**settings, 'group.id': 'unused', 'enable.auto.commit': False})
    consumer.assign([TopicPartition(case['topic'], 0, 0)])
    value = consumer.poll(60).value()
    consumer.close()
    return value


class Errors(logging.Handler):
    """kafka-python and aiokafka log why a connection failed, and then only give up."""
    text = ''

    def emit(self, record):
        self.text += record.getMessage()


def kafka_python(case):
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.errors import KafkaTimeoutError, NoBrokersAvailable
    from kafka.sasl.oauth import AbstractTokenProvider

    class Tokens(AbstractTokenProvider):
        def token(self):
            return case['secret']

    errors = Errors(logging.ERROR)
    logging.getLogger('kafka').handlers = [errors]
    settings = {'bootstrap_servers': case['server'], 'security_protocol': 'SASL_SSL', 'ssl_cafile': case['ca'], 'sasl_mechanism': case['mechanism'],
                'sasl_plain_username': case['user'], 'sasl_plain_password': case['secret'], 'sasl_oauth_token_provider': Tokens()}
    while not errors.text:
        with contextlib.suppress(KafkaTimeoutError, NoBrokersAvailable), contextlib.closing(KafkaProducer(max_block_ms=1000, **settings)) as producer:
            producer.send(case['topic'], b'ok').get(60)
            return next(KafkaConsumer(case['topic'], auto_offset_reset='earliest', consumer_timeout_ms=60000, **settings)).value
    raise ConnectionError(errors.text)


async def aiokafka(case):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
    from aiokafka.abc import AbstractTokenProvider
    from aiokafka.errors import KafkaConnectionError
    from aiokafka.helpers import create_ssl_context

    class Tokens(AbstractTokenProvider):
        async def token(self):
            return case['secret']

    errors = Errors(logging.ERROR)
    logging.getLogger('aiokafka').handlers = [errors]
    settings = {'bootstrap_servers': case['server'], 'security_protocol': 'SASL_SSL', 'ssl_context': create_ssl_context(cafile=case['ca']),
                'sasl_mechanism': case['mechanism'], 'sasl_plain_username': case['user'], 'sasl_plain_password': case['secret'],
                'sasl_oauth_token_provider': Tokens()}
    try:
        async with AIOKafkaProducer(**settings) as producer:
            await producer.send_and_wait(case['topic'], b'ok')
    except KafkaConnectionError as error:
        raise ConnectionError(f'{error} {errors.text}') from error
    async with AIOKafkaConsumer(case['topic'], auto_offset_reset='earliest', **settings) as consumer:
        return (await consumer.getone()).value


def kcat(case):
    """It takes no token, but makes an unsigned one from the claims that are its secret."""
    settings = {'security.protocol': 'SASL_SSL', 'ssl.ca.location': case['ca'], 'ssl.endpoint.identification.algorithm': 'https',
                'sasl.mechanism': case['mechanism'], 'sasl.username': case['user'], 'sasl.password': case['secret'],
                'sasl.kerberos.min.time.before.relogin': 0, 'enable.sasl.oauthbearer.unsecure.jwt': 'true', 'sasl.oauthbearer.config': case['secret']}
    command = ['kcat', '-b', case['server'], '-t', case['topic'], *(f'-X{key}={value}' for key, value in settings.items())]
    written = subprocess.run([*command, '-P'], input=b'ok', capture_output=True, timeout=60, check=False)
    if written.returncode:
        raise ConnectionError(written.stderr.decode())
    return subprocess.run([*command, '-C', '-c', '1', '-D', ''], capture_output=True, timeout=60, check=True).stdout


CLIENTS = {'confluent': confluent, 'kafka-python': kafka_python, 'aiokafka': lambda case: asyncio.run(aiokafka(case)), 'kcat': kcat}
for case in map(json.loads, sys.stdin):
    if case['mechanism'] == 'GSSAPI':  # the Kerberos library logs in by itself
        os.environ.update(KRB5_CLIENT_KTNAME=case['secret'], KRB5CCNAME=f'FILE:{case["topic"]}.cache')
    try:
        print(CLIENTS[sys.argv[1]](case).decode())
    except Exception as error:
        print(repr(error))

# SPDX-License-Identifier: Apache-2.0
"""The cases of test_logins.py for a Python library: login.py confluent|kafka-python."""
import contextlib
import json
import logging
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
    """kafka-python logs why a connection failed, and then only times out."""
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


for line in sys.stdin:
    try:
        print({'confluent': confluent, 'kafka-python': kafka_python}[sys.argv[1]](json.loads(line)).decode())
    except Exception as error:
        print(repr(error))

# SPDX-License-Identifier: Apache-2.0
"""Keeps Kraft's own senders from writing 0 into a new field whose default is another value.

Most senders build their request as a struct literal, and many ask for the highest version that both sides know. If a
new version adds an epoch with the default -1, all of them would at once claim epoch 0, and no compiler would notice.

So a sender never uses a version above the `sent` of the API's schema, which does not rise with `versions`. A tagged
field can also appear in a version that is sent already. So every field that can be sent, and whose default is not
zero, must be marked `reviewed`, or the build stops.
"""
from collections.abc import Iterator

from headers import EXTENSION_BASE, NOTE, struct_name
from schema import Api, Field, Message, SchemaError, Struct, snake


def max_sent(api: Api) -> int:
    """One of Kraft's own APIs changes together with its senders, so it needs no `sent`."""
    return int(api.versions[1] if api.sent is None else api.sent)


def zeros_are_default(field: Field) -> bool:
    """Whether a member that a struct literal leaves out is encoded like the field's default."""
    if field.array:
        return bool(field.default != 'null')
    if field.nullable and field.type != 'records':  # a null pointer
        return bool(field.default == 'null')
    return field.default == 'null' or not field.default


def sent_fields(message: Message, struct: Struct, version: int) -> Iterator[tuple[Struct, Field]]:
    """The fields that exist in this version or an earlier one, nested ones included."""
    for field in struct.fields:
        if field.versions[0] <= version:
            yield struct, field
            if field.is_struct:
                yield from sent_fields(message, message.struct(field.type), version)


def check_api(api: Api, request: Message) -> None:
    first, last = api.versions
    if (api.sent is None and api.key < EXTENSION_BASE) or not first <= max_sent(api) <= last:
        raise SchemaError(f'{api.where}: {api.name} needs "sent N", the highest version from {first} to {last} that Kraft\'s own senders use')
    for struct, field in sent_fields(request, request.structs[0], max_sent(api)):
        if not field.reviewed and not zeros_are_default(field):
            name = struct_name(request, struct)
            raise SchemaError(
                f'{field.where}: a struct literal would not give {field.name} its default, and Kraft sends {api.name} up to version {max_sent(api)}. '
                f'Make each sender of struct {name} set .{snake(field.name)} or call {name}_init(). Then mark the field "reviewed".')


def check(messages: list[Message], apis: list[Api]) -> None:
    requests = {message.key: message for message in messages if message.kind == 'request'}
    for api in apis:
        if not api.removed:
            check_api(api, requests[api.key])


def header(apis: list[Api]) -> str:
    rows = [f'        [KP_API_SLOT(KP_API_{snake(api.name).upper()})] = {max_sent(api)},' for api in apis if not api.removed]
    return '\n'.join([
        NOTE + "// The highest version of each API that Kraft's own senders use: `sent` in its schema.",
        '#ifndef KRAFT_PROTOCOL_GEN_SENT_VERSIONS_H',
        '#define KRAFT_PROTOCOL_GEN_SENT_VERSIONS_H',
        '',
        '#include "core/protocol/gen/apis.h"',
        '',
        '// `key` is one of enum kp_api.',
        'static inline int16_t kp_api_max_sent(int key)',
        '{',
        '    static const int16_t versions[KP_API_SLOTS] = {',
        *rows,
        '    };',
        '    return versions[KP_API_SLOT(key)];',
        '}',
        '',
        '#endif',
        ''])

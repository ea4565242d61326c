# SPDX-License-Identifier: Apache-2.0
"""Unrolls the codec programs of Produce and Fetch into C functions, which saves the engine's dispatch on each field.

The functions only call the engine's steps with constant operands, so the bounds checks and errors stay the engine's.
codec_decode.c and codec_encode.c include them.
"""

from collections.abc import Callable, Iterator

from headers import NOTE, struct_name
from schema import Field, Message, Struct, snake
from tables import FIXED, MessageTables, Names

# What a broker does for each batch, as a leader or as a follower.
DECODED = ("produce_request", "fetch_request", "fetch_response")
ENCODED = ("produce_response", "fetch_request", "fetch_response")
INTEGERS = FIXED.keys() - {"uuid", "float64"}


class Program:
    """One program of a message, as the statements of a function."""

    def __init__(self, tables: MessageTables, index: int) -> None:
        self.tables, self.index, self.row = tables, index, tables.programs[index]
        self.struct = tables.m.structs[self.row["type"]]
        self.c_type = f"struct {struct_name(tables.m, self.struct)}"

    def name(self, verb: str) -> str:
        return f"{verb}_{self.tables.m.c_name}_{self.index}"

    def element(self, field: Field) -> "Program":
        return Program(self.tables, self.tables.program(self.tables.m.struct(str(field.type)), self.row["version"]))

    def steps(self) -> Iterator[tuple[Field, str, str]]:
        """Each field that is always on the wire, its op and its address."""
        for i, field in enumerate(self.row["plain_fields"]):
            yield field, f"&ops[{i}]", f"s + ops[{i}].offset"

    def ops(self) -> list[str]:
        rows = self.tables.ops[self.row["first"] :][: self.row["plain"]]
        return ["static const struct kp_op ops[] = {", *(f"    {row}," for row in rows), "};"]

    def leaves(self, struct: Struct, fields: list[Field], path: str) -> Iterator[tuple[Field | None, str, str]]:
        """Flattens embedded structs into (field, C expression, row in the field table). None: unknown tags."""
        for field in fields:
            member = path + snake(field.name)
            if field.is_struct and not field.array and not field.nullable:
                inner = self.tables.m.struct(str(field.type))
                yield from self.leaves(inner, inner.fields, member + ".")
                yield None, member + ".unknown_tags.first", ""
            else:
                yield field, member, f"&t->fields[{self.tables.first_field[struct.name] + struct.fields.index(field)}]"

    def decode_step(self, field: Field, op: str, at: str) -> str:
        if field.array and field.is_struct:
            e = self.element(field)
            return f"decode_structs(t, {op}, {at}, r, sizeof({e.c_type}), {e.row['min']}, {e.name('decode')})"
        if field.array or field.is_struct:
            return f"decode_value(t, {op}, {at}, r)"
        if field.type in FIXED:
            return f"decode_scalar(t, {op}, {at}, r)"
        return f"decode_slice(t, {op}, {at}, r, {str(field.type == 'string').lower()})"

    def decoder(self) -> list[str]:
        body = [*self.ops(), f"{self.c_type} *m = (void *)s;", f"*m = ({self.c_type}){{0}};", "int rc;"]
        for step in self.steps():
            body += [f"if ((rc = {self.decode_step(*step)}))", "    return rc;"]
        for field, member, row in self.leaves(self.struct, self.row["absent_fields"], "m->"):
            if field is not None and not self.tables.field_is_zero(field):
                body.append(f"{member} = {int(field.default or 0)};" if is_integer(field) else f"kp__field_init(t, {row}, (uint8_t *)&{member});")
        body.append(f"return decode_tag_section(t, {self.index}, s, r);" if self.row["flexible"] else "return 0;")
        return function(f"int {self.name('decode')}", "uint8_t *restrict s, struct kp_reader *restrict r", body)

    def encode_step(self, field: Field, op: str, at: str) -> str:
        if field.array and field.is_struct:
            e = self.element(field)
            return f"encode_structs(t, {op}, {at}, w, sizeof({e.c_type}), {e.name('encode')});"
        if field.array or field.is_struct:
            return f"encode_value(t, {op}, {at}, w);"
        if field.type in FIXED:
            return f"put_fixed(w, KP_{field.type.upper()}, {at});"
        if field.type == "records":
            return f"encode_records({op}, (const void *)({at}), w);"
        return f"put_slice(w, ({op})->code, kp__load_slice({at}));"

    def has_no_tags(self) -> str:
        tests = ["m->unknown_tags.first == NULL"]
        for field, member, row in self.leaves(self.struct, self.row["tagged_fields"], "m->"):
            if field is None:
                tests.append(f"{member} == NULL")
            elif is_integer(field):
                tests.append(f"{member} == {int(field.default or 0)}")
            else:
                tests.append(f"kp__field_is_default(t, {row}, (const uint8_t *)&{member})")
        return " && ".join(tests)

    def encoder(self) -> list[str]:
        body = [*self.ops(), *(self.encode_step(*step) for step in self.steps())]
        if self.row["flexible"]:
            body += [f"const {self.c_type} *m = (const void *)s;", f"if ({self.has_no_tags()})", "    put_uvarint(w, 0);"]
            body += ["else", f"    encode_tags(t, &t->programs[{self.index}], s, w);"]
        return function(f"void {self.name('encode')}", "const uint8_t *restrict s, struct writer *restrict w", body)


def is_integer(field: Field) -> bool:
    return field.type in INTEGERS and not field.array


def function(head: str, parameters: str, body: list[str]) -> list[str]:
    return [f"static {head}(const struct kp_message_type *t, {parameters})", "{", *(f"    {line}" for line in body), "}", ""]


def reachable(tables: MessageTables) -> list[Program]:
    """The programs of the message and of its arrays, each after those that it calls."""
    found: dict[int, Program] = {}

    def visit(program: Program) -> None:
        for field, _, _ in program.steps():
            if field.array and field.is_struct:
                visit(program.element(field))
        found.setdefault(program.index, program)

    for index in tables.by_version:
        visit(Program(tables, index))
    return list(found.values())


def source(messages: list[Message], verb: str, write: Callable[[Program], list[str]]) -> str:
    out = [NOTE + f"// Unrolled programs for codec_{verb}.c, which alone includes this file."]
    out += [f'#include "core/protocol/gen/{m.c_name}.h"' for m in messages] + [""]
    lookup = [f"static struct_{verb}r *unrolled_{verb}r(const struct kp_message_type *t, int version)", "{"]
    for m in messages:
        tables = MessageTables(m, Names())
        for program in reachable(tables):
            out += write(program)
        names = ", ".join(Program(tables, index).name(verb) for index in tables.by_version)
        lookup.append(f"    static struct_{verb}r *const {m.c_name}[] = {{{names}}};")
        lookup += [f"    if (t == &kp_{m.c_name}_type)", f"        return {m.c_name}[version - {m.versions[0]}];"]
    return "\n".join([*out, *lookup, "    return NULL;", "}", ""])


def decoders_source(messages: list[Message]) -> str:
    return source([m for m in messages if m.c_name in DECODED], "decode", Program.decoder)


def encoders_source(messages: list[Message]) -> str:
    return source([m for m in messages if m.c_name in ENCODED], "encode", Program.encoder)

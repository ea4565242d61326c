# SPDX-License-Identifier: Apache-2.0
decode_deps = [protocol_dep, record_dep, config_dep, base_dep, jansson_dep]
decode_lib = static_library('decode', files(
    'avro_read.c',
    'avro_scalars.c',
    'avro_schema.c',
    'avro_write.c',
    'datum.c',
    'datum_json.c',
    'decimal.c',
    'decoder.c',
    'encoder.c',
    'filter.c',
    'filter_match.c',
    'filter_report.c',
    'internal_topics.c',
    'literal.c',
    'meaning.c',
    'protobuf_builtin.c',
    'protobuf_read.c',
    'protobuf_schema.c',
    'protobuf_text.c',
    'protobuf_write.c',
    'registry.c',
    'schema.c',
    'writer.c',
  ), include_directories: root_inc, implicit_include_directories: false, dependencies: decode_deps)
decode_dep = declare_dependency(link_with: decode_lib, include_directories: root_inc, dependencies: decode_deps)

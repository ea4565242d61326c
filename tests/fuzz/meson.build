# SPDX-License-Identifier: Apache-2.0
# Fuzz targets, one file each. With -Dfuzzing=true (clang only):
#   CC=clang meson setup build-fuzz -Dfuzzing=true -Db_sanitize=address,undefined -Db_lundef=false
#   ninja -C build-fuzz fuzzers && build-fuzz/tests/fuzz/fuzz_requests -max_total_time=600 NEW_FOLDER build-fuzz/tests/fuzz/corpus/requests
# Without it each target is a plain program that runs over its seeds, which the quick tests do.
# A new target: a line in `targets`, a file fuzz_NAME.c, and a function of that name in make_corpus.py.
targets = {
  'batch': [record_dep],
  'decode': [decode_dep],
  'encode': [decode_dep],
  'jaas': [security_dep],
  'journal': [storage_dep],
  'keystore': [tls_dep],
  'legacy_message': [record_dep],
  'mapping_rules': [tls_dep],
  'metadata_records': [protocol_dep],
  'properties': [base_dep, config_dep],
  'raft_messages': [raft_room_dep],
  'remote_formats': [storage_dep],
  'requests': [protocol_dep],
  'responses': [protocol_dep],
  'sasl': [security_dep],
  'storage_files': [storage_dep],
  'storage_log': [faulty_disk_dep],
}

zstd_program = find_program('zstd', required: false)
corpus_folder = meson.current_build_dir() / 'corpus'
if zstd_program.found()
  corpus = custom_target('fuzz-corpus',
    output: 'corpus.stamp',
    command: [python, '-B', files('make_corpus.py'), '--zstd', zstd_program, '--vectors', meson.current_source_dir() / '../vectors',
              '--out', corpus_folder, '--stamp', '@OUTPUT@', '--every', '2'],
    build_by_default: true)
endif

driver_lib = static_library('fuzz_driver', 'driver.c', include_directories: root_inc, dependencies: [base_dep])
fuzzers = zstd_program.found() ? [corpus] : []
foreach name, deps : targets
  if get_option('fuzzing')
    fuzzers += executable('fuzz_' + name, 'fuzz_' + name + '.c', include_directories: root_inc, dependencies: deps,
      link_args: ['-fsanitize=fuzzer'])
    continue
  endif
  exe = executable('fuzz_' + name, 'fuzz_' + name + '.c', include_directories: root_inc, link_with: driver_lib, dependencies: deps)
  if zstd_program.found()
    test('fuzz_seeds_' + name, exe, args: ['--changes', '20', corpus_folder / name], depends: corpus, suite: 'quick')
  endif
endforeach
if get_option('fuzzing')
  alias_target('fuzzers', fuzzers)
endif

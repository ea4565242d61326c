# SPDX-License-Identifier: Apache-2.0
# Headers and tables that tools/generate makes from the schema files.
generate_py = files('../../../tools/generate/generate.py')
generate_sources = files(
  '../../../tools/generate/headers.py',
  '../../../tools/generate/schema.py',
  '../../../tools/generate/senders.py',
  '../../../tools/generate/tables.py',
  '../../../tools/generate/unrolled.py',
)

# Reading a file makes meson configure anew when it changes: the list of outputs may have changed with it.
fs = import('fs')
foreach f : schema_files
  fs.read(f)
endforeach

gen_list = run_command(python, generate_py, '--list', schema_files, check: false)
if gen_list.returncode() != 0
  error(gen_list.stderr()) # with `check`, the mistake in a schema would show only in meson's log
endif
gen_names = gen_list.stdout().strip().split('\n')
gen_files = custom_target('protocol-gen',
  output: gen_names,
  input: schema_files,
  command: [python, '-B', generate_py, '--out', '@OUTDIR@', '@INPUT@'],
  depend_files: [generate_py, generate_sources])

gen_headers = []
gen_tables = []
foreach f : gen_files.to_list()
  if f.full_path().endswith('.h')
    gen_headers += f
  else
    gen_tables += f
  endif
endforeach

# SPDX-License-Identifier: Apache-2.0
# For test files, and for the simulator's plans, clients and runner. They spend their time in the product and in the fixtures'
# libraries, so optimizing them would only slow the build.
test_options = ['optimization=0']

subdir('vectors')
subdir('sim')
subdir('unit')
subdir('bench')
subdir('fuzz')

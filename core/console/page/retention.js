// SPDX-License-Identifier: Apache-2.0
// A topic's cleanup policy and retention: in its row and its heading, and in the dialog that creates a topic.
// All of them take {cleanup_policy, retention_ms, retention_bytes}, in which -1 is no limit.

const CLEANUP_POLICIES = ['delete', 'compact', 'compact,delete'];

const isLimit = limit => limit >= 0 && limit < 2 ** 62; // clients write the largest number for "for ever"
const policyName = policy => policy.replace(',', ', ') || 'none';
const hasPolicy = (policy, name) => policy.split(',').some(part => part.trim() === name);
const limitText = (limit, format) => isLimit(limit) ? format(limit) : 'no limit';

function retentionText({retention_ms: ms, retention_bytes: size}) {
  return [isLimit(ms) && configTime(ms), isLimit(size) && configBytes(size)].filter(Boolean).join(' or ') || 'no limit';
}

function retentionSentence({cleanup_policy: policy, retention_ms: ms, retention_bytes: size}) {
  const limits = !hasPolicy(policy, 'delete') ? []
    : [isLimit(ms) && `after ${configTime(ms)}`, isLimit(size) && `when a partition exceeds ${configBytes(size)}`].filter(Boolean);
  const sentences = [hasPolicy(policy, 'compact') && 'Compaction keeps the latest record of each key.', limits.length && `Old records are deleted ${limits.join(', or ')}.`];
  return sentences.filter(Boolean).join(' ') || 'Records are kept for ever.';
}

const retentionCell = (_, row) => el('span', {title: retentionSentence(row)}, retentionText(row));

function retentionFacts(row) {
  const fact = (label, value) => el('span', {title: retentionSentence(row)}, `${label} `, el('b', {}, value));
  return [fact('cleanup', policyName(row.cleanup_policy)), ...row.retention_ms === null ? [] : [fact('retention', retentionText(row))]];
}

// The dialog's row of fields. `read()` gives the configs that they set, as [key, what was typed].
function retentionFields(defaults) {
  const policy = choice('cleanup.policy', [['', `Default: ${policyName(defaults.cleanup_policy)}`], ...CLEANUP_POLICIES.map(name => [name, policyName(name)])]);
  const limit = (name, shown, example) => textInput(name, {placeholder: `Default: ${shown}`, title: `Such as ${example}, or -1 for no limit`});
  const time = limit('retention.ms', limitText(defaults.retention_ms, configTime), '12h or 30d');
  const size = limit('retention.bytes', limitText(defaults.retention_bytes, configBytes), '500MB or 10GiB');
  return {
    node: fieldRow(labelled('Cleanup policy', policy), labelled('Retention time', time), labelled('Retention size of a partition', size)),
    read() {
      time.disabled = size.disabled = !hasPolicy(policy.value || defaults.cleanup_policy, 'delete');
      return [policy, time, size].filter(field => !field.disabled && field.value.trim()).map(({name, value}) => [name, value.trim()]);
    },
  };
}

// What holds for a new topic with these configs.
const retentionWith = (defaults, configs) => ({
  cleanup_policy: configs['cleanup.policy'] ?? defaults.cleanup_policy,
  retention_ms: Number(configs['retention.ms'] ?? defaults.retention_ms), retention_bytes: Number(configs['retention.bytes'] ?? defaults.retention_bytes),
});

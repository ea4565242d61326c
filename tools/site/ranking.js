// SPDX-License-Identifier: Apache-2.0
// The order of search results: a heading counts more than the text, and a procedure more than its details.
var Scorer = {
  title: 15,
  partialTitle: 7,
  term: 5,
  partialTerm: 2,
  score([page, , , , score]) {
    if (/^docs\/reference\//.test(page)) return score * 0.7;
    return /^docs\/(?!internals\/)\w+\//.test(page) ? score : score * 0.4;
  },
};

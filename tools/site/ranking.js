// SPDX-License-Identifier: Apache-2.0
// The order of search results: a heading counts more than the text, and a procedure more than its details.
var Scorer = {
  title: 15,
  partialTitle: 7,
  term: 5,
  partialTerm: 2,
  score([page, title, , , score]) {
    // Sphinx counts only the best word of a query, in any heading of the page.
    const words = new URLSearchParams(location.search).get('q')?.toLowerCase().match(/\w+/g) ?? [];
    score += 5 * words.filter(word => title.toLowerCase().includes(word)).length;
    if (/^docs\/reference\//.test(page)) return score * 0.7;
    return /^docs\/(?!internals\/)\w+\//.test(page) ? score : score * 0.4;
  },
};

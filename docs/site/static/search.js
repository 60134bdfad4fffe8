// Starts the worker of the theme's search, which theme/main.html names in the URL, and makes it match the stems of words.
/* global importScripts, lunr */
const SETUP_MESSAGE = 0;
const QUERY_MESSAGE = 2;
// A word may be alerts.yml or C#. Lunr, the theme's engine, would read the dashes and colons of a pasted name as operators.
const WORD = /[\p{L}\d_]+(\.\w+)*#?/gu;
let knownWords = new Set();

const listWords = (text) => text.toLowerCase().match(WORD) ?? [];
const stem = (word) => lunr.stemmer(new lunr.Token(word)).toString();

// Returns the word's stem in the index. A half-typed word such as "certifica" is longer than that stem, so it is completed first.
function findStem(word) {
    if (knownWords.has(word)) return stem(word);
    return stem([...knownWords].find((whole) => whole.startsWith(word) && !stem(whole).startsWith(stem(word))) ?? word);
}

// Returns the stems of the query's words. Lunr does not stem a word to which the theme has appended a wildcard.
function stemQuery(query) {
    const words = listWords(query.replace(/\w+n['’]t|['’]s\b/gi, ""));
    const required = listWords(query.match(/"[^"]+"|(^|\s)\+\S+/g)?.join(" ") ?? "");
    const wanted = words.filter((word) => lunr.stopWordFilter(word));
    const stems = wanted.length > 0 ? wanted.map((word) => (required.includes(word) ? "+" : "") + findStem(word)) : words.map(stem);
    return [...stems, ...stems].join(" "); // In Material 8, a whole word then counts twice, and a longer one only once.
}

// This listener runs before the theme's, which receives the changed message.
addEventListener("message", ({ data: message }) => {
    if (message.type === QUERY_MESSAGE) message.data = stemQuery(message.data);
    if (message.type !== SETUP_MESSAGE) return;
    const { config, docs, options } = message.data;
    (options.pipeline ?? config.pipeline).push("trimmer", "stemmer");
    knownWords = new Set(docs.flatMap(({ title, text }) => listWords(`${title} ${text}`)));
});

importScripts(`assets/javascripts/workers/${new URLSearchParams(location.search).get("worker")}`);

lunr.trimmer = (token) => token.update((text) => text.replace(/^\W+|[^\w#]+$/g, "")); // Lunr's own would make C of C#.
lunr.Pipeline.registerFunction(lunr.trimmer, "wordTrimmer");

const { add } = lunr.Builder.prototype;
lunr.Builder.prototype.add = function (entry) {
    this.searchPipeline.reset(); // A query has stems already, and a second pass would shorten them.
    add.call(this, entry, { boost: entry.boost }); // Material 8 ignores the boost of search_index.py.
};

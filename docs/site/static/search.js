// Starts the worker of the theme's search, which theme/main.html names in the URL, with the settings that Material 8 lacks.
/* global importScripts, lunr */
const SETUP_MESSAGE = 0;
const QUERY_MESSAGE = 2;

// Returns the stems of the query's words. Lunr, the theme's engine, would read the dashes and colons of a pasted name as operators.
// It does not stem the last word itself, because the theme appends a wildcard to that.
function stemQuery(query) {
    const words = query.toLowerCase().replace(/\w+n['’]t|['’]s\b/g, "").match(/\+?\w+(\.\w+)*/g) ?? [];
    const wanted = words.filter((word) => lunr.stopWordFilter(word.replace("+", "")));
    const stems = (wanted.length > 0 ? wanted : words).map((word) => lunr.stemmer(new lunr.Token(word)));
    return [...stems, ...stems].join(" "); // A whole word counts twice, and a longer one that only the wildcard matches once.
}

// This listener runs before the theme's, which receives the changed message.
addEventListener("message", ({ data: message }) => {
    if (message.type === SETUP_MESSAGE) (message.data.options.pipeline ?? message.data.config.pipeline).push("stemmer");
    if (message.type === QUERY_MESSAGE) message.data = stemQuery(message.data);
});

importScripts(`assets/javascripts/workers/${new URLSearchParams(location.search).get("worker")}`);

const { add } = lunr.Builder.prototype;
lunr.Builder.prototype.add = function (entry) {
    this.searchPipeline.reset(); // A query has stems already, and a second pass would shorten them.
    add.call(this, entry, { boost: entry.boost }); // Material 9 passes the boost of hooks.py itself.
};

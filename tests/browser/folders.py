"""Tests of the Data tab's actions on many keys: import, export, search and deletion state what they do."""

import json

from data import LOSE_NEXT_RESPONSE, LOSE_NEXT_WRITE, DataCase
from etcd_members import encode

# Proposes the argument just before the page's next write, after the page's last check.
INTERFERE = """
const [command] = arguments, real = fetch;
window.fetch = async (path, how) => {
    if (how.headers["Idempotency-Key"]) {
        window.fetch = real;
        await real("v1/propose", { method: "POST", body: command });
    }
    return real(path, how);
};
"""

# Rejects the page's second write, as a node at its quota does.
REJECT_SECOND_WRITE = """
const real = fetch, problem = { title: "The state is full", outcome: "rejected" };
let writes = 0;
window.fetch = (path, how) =>
    how.headers["Idempotency-Key"] && ++writes === 2 ? Response.json(problem, { status: 507 }) : real(path, how);
"""


def make_file(count: int, value: str = "new") -> bytes:
    return json.dumps({f"k{i:04}": value for i in range(count)}).encode()


class HashmapFolders(DataCase):
    def make_put(self, key: str, value: str = "old") -> dict:
        return {"op": "put", "key": key, "value": value}

    def put(self, *keys: str) -> None:
        self.propose(*map(self.make_put, keys))

    def test_deletion_removes_as_many_keys_as_confirmed_or_none(self) -> None:
        self.put("shop0", *(f"shop/{i}" for i in range(20)))
        self.open_data("/shop/")
        self.press("Delete folder")
        self.wait_for_words("dialog[open]", "Delete 20 keys")
        self.put("shop/late")
        self.press("Delete 20 keys")
        self.wait_for_words("dialog[open]", "Nothing was deleted")
        self.browser.run(INTERFERE, json.dumps(self.make_put("shop/later")))
        self.press("Delete 21 keys")
        self.wait_for_words("dialog[open]", "This deletes 22 keys")
        self.browser.run(LOSE_NEXT_RESPONSE)
        self.press("Delete 22 keys")
        self.wait_for_words("dialog[open]", "may have been applied")
        self.confirm("Delete 22 keys")
        self.wait_for_words("#data .result-words", "Deleted 22 keys.")
        self.go_to("")
        self.wait_for_names(["shop0"])

    def test_search_ignores_any_case_and_does_not_narrow_an_export(self) -> None:
        self.put("city/MÜNCHEN", "city/Köln", "other")
        self.open_data("/city/?search=m%C3%BCn")
        self.wait_for_names(["MÜNCHEN"])
        self.export(2)
        self.wait_for_words("#data .result-words", "Exported 2 keys to raftd-city.ndjson. That is the whole folder")

    def test_preview_counts_all_overwrites_and_is_shown_again_if_there_are_more(self) -> None:
        self.put("k0150", "k0299")
        self.propose(self.make_put("k0200", "new"))
        self.open_data()
        self.press("Import")
        self.choose_file(make_file(300))
        self.wait_for_words("dialog[open]", "creates 297 keys and overwrites 2 keys. 1 key has the same value already.")
        self.wait_for_words("dialog[open] tbody", "k0150\tnew\toverwrites\nk0299\tnew\toverwrites\nk0000")
        self.check_viewports("import-preview")
        self.put("k0250")
        self.press("Import 300 keys")
        self.wait_for_words("dialog[open]", "Nothing was imported")
        self.wait_for_words("dialog[open]", "overwrites 3 keys")
        self.assertEqual(b"old", self.read("k0250"))
        self.confirm("Import 300 keys")
        self.wait_for_words("#data .result-words", "Imported 300 keys.")


class RetriedDeletions(DataCase):
    def test_retry_checks_the_folder_again(self) -> None:
        self.propose({"op": "put", "key": "shop/a", "value": 1})
        self.open_data("/shop/")
        self.press("Delete folder")
        self.wait_for_words("dialog[open]", "Delete 1 key")
        self.browser.run(LOSE_NEXT_WRITE)
        self.press("Delete 1 key")
        self.wait_for_words("dialog[open]", "may have been applied")
        self.propose({"op": "set", "key": "shop/a", "value": 2, "ttl_ms": 600_000})
        self.press("Delete 1 key")
        self.wait_for_words("dialog[open]", "The folder has changed, perhaps through the first attempt.")
        self.wait_for_words("dialog[open]", "1 key has a TTL, and would not come back.")
        self.assertEqual(b"2", self.read("shop/a"))


class EtcdFolders(HashmapFolders):
    machine = "etcd"

    def make_put(self, key: str, value: str = "old") -> dict:
        return {"put": {"key": encode(key.encode()), "value": encode(value.encode())}}


class FailedImports(DataCase):
    def import_and_close(self, count: int, words: str) -> None:
        self.press(f"Import {count:,} keys")
        self.wait_for_words("dialog[open]", words)
        self.confirm("Close")
        self.wait_for_words("#data .result-words [data-tone=bad]", "The import is incomplete")

    def choose_keys(self, count: int) -> None:
        self.open_data()
        self.press("Import")
        self.choose_file(make_file(count))
        self.wait_for_words("dialog[open]", f"Import {count:,} keys")

    def test_rejected_write_is_named_with_the_keys_that_are_written(self) -> None:
        self.choose_keys(2534)
        self.browser.run(REJECT_SECOND_WRITE)
        self.import_and_close(2534, "The state is full")
        self.wait_for_words("#data .result-words", "only 2,000 of 2,534 keys. It may have written 534 more. The state is full. "
                                                   "It was not applied, unless the browser has sent it twice")
        self.assertEqual(2000, self.query({"op": "count"})["count"])

    def test_write_without_a_response_is_in_doubt(self) -> None:
        self.choose_keys(3)
        self.browser.run(LOSE_NEXT_RESPONSE)
        self.import_and_close(3, "may have been applied")
        self.wait_for_words("#data .result-words", "only 0 of 3 keys. It may have written 3 more.")

    def test_skipped_key_does_not_count(self) -> None:
        self.choose_keys(3)
        self.browser.run(INTERFERE, json.dumps({"op": "set", "key": "k0001", "value": "holder", "ttl_ms": 600_000}))
        self.import_and_close(3, "another client took meanwhile")
        self.wait_for_words("#data .result-words", "only 2 of 3 keys. It has left out 1 key")


CASES = [HashmapFolders, RetriedDeletions, EtcdFolders, FailedImports]

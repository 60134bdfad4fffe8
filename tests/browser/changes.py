"""Tests of the history of keys in the Data tab: the lists of changes, the revert, and the warning before a deletion."""

import json
import pathlib
import re
import tempfile
import urllib.request

from credentials import bearer
from data import LOSE_NEXT_RESPONSE, LOSE_NEXT_WRITE, UNSAFE_TEXTS, DataCase
from webdriver import PATIENCE, wait_for

ADMIN, BILLING, AUDITOR = "admin-token-0123", "billing-token-01", "auditor-token-01"
TOKEN_FILE = f"peer peer-token-01234\nadmin {ADMIN} root\nwrite:billing/,read:shared/ {BILLING} ann\nread {AUDITOR} auditor\n"

# Returns the kind, the key and the value of each listed change.
LIST_CHANGES = """
const readPart = (summary, selector) => summary.querySelector(`:scope > ${selector}`)?.textContent ?? "";
return [...document.querySelectorAll(".changes summary")].map((one) => [".tag", "bdi", "code"].map((part) => readPart(one, part)));
"""

# Makes the nodes appear at the feature level `window.level`.
FAKE_LEVEL = """
window.level = 7;
const parse = JSON.parse;
JSON.parse = (...given) => {
    const value = parse(...given);
    for (const { status } of value?.nodes ?? []) if (status?.level) status.level.reached = window.level;
    return value;
};
"""


class ChangesCase(DataCase):
    def put(self, key: str, value: object) -> None:
        self.propose({"op": "put", "key": key, "value": value})

    def read_all(self) -> dict[str, object]:
        listed = self.cluster.ask(1, "/v1/query", b'{"op":"list","limit":1000}')["result"]
        return {entry["key"]: entry["value"] for entry in listed["entries"]}

    def list_changes(self) -> list[list[str]]:
        return self.browser.run(LIST_CHANGES)

    def wait_for_changes(self, *expected: list[str]) -> None:
        self.wait_until_equal(list(expected), self.list_changes)

    def open_change(self, position: int) -> str:
        """Opens the change at that position, from 1, and closes all others. Returns the selector of its details."""
        row = f".changes > :nth-child({position})"
        self.wait_for_words(row, "index")
        self.browser.run("for (const one of document.querySelectorAll('.changes details')) one.open = one.parentNode.matches(arguments[0])", row)
        wait_for(lambda: self.browser.run("return document.querySelector(arguments[0]) !== null", f"{row} .stack"), PATIENCE, "the details")
        return f"{row} .stack"

    def list_named_keys(self, label: str) -> list[str]:
        return self.browser.run("return [...document.querySelectorAll(arguments[0])].map((one) => one.textContent)",
                                f"dialog[open] [aria-label='{label}'] li")

    def wait_for_dialog(self, words: str) -> None:
        self.wait_for_words("dialog[open]", words)


class Changes(ChangesCase):
    def test_a_key_lists_its_changes_with_exact_values_and_is_reverted(self) -> None:
        for value in 10000000000000000001, 10000000000000000002, "10000000000000000002":
            self.put("app/limit", value)
        self.open_data("/app/limit")
        self.press("Changes")
        self.wait_for_changes(["changed", "", '"10000000000000000002"'], ["changed", "", "10000000000000000002"],
                              ["created", "", "10000000000000000001"])
        self.assertEqual("#/data/app/limit?changes", self.address())
        self.wait_for_words(".changes", "The value became text.")
        history = self.query({"op": "history", "key": "app/limit"})
        newest = history["entries"][0]
        time = self.browser.run("return new Date(arguments[0]).toLocaleTimeString(undefined, { timeStyle: 'long' })", newest["utc_ms"])
        self.assertTrue(self.browser.text(".changes .origin").endswith(f"{time} · index {newest['index']}"))
        self.wait_for_words(".past-values", f"complete from index {history['since']}")
        self.assertEqual(["-10000000000000000001", "+10000000000000000002"], self.changed_lines(self.open_change(2)))
        self.check_viewports("key-changes")
        self.change_view(360, 740, False)  # The revert works on a phone, too.
        self.press("Revert the key")
        self.wait_for_dialog("It will restore 1 key and delete 0 keys.")
        self.confirm("Cancel")
        self.assertEqual({"app/limit": "10000000000000000002"}, self.read_all())
        self.press("Revert the key", "Revert 1 key")
        self.wait_for_dialog("Restored 1 key and deleted 0 keys.")
        self.confirm("Close")
        self.wait_until_equal(4, lambda: len(self.list_changes()))
        self.assertEqual("app/limit", self.focused())
        self.press("Value")
        self.assertEqual(("10000000000000000001", "#/data/app/limit"), (self.editor_text(), self.address()))
        self.assert_quiet_console()

    def test_a_folder_lists_each_kind_of_change_and_leads_to_a_deleted_key(self) -> None:
        for key in "app/secret", "app/gone", "app/gone/child", "app/lock", "other/a":
            self.put(key, f"old {key}")
        self.propose({"op": "purge", "key": "app/secret"}, {"op": "set", "key": "app/lock", "value": 1, "ttl_ms": 600_000},
                     {"op": "delete", "key": "app/gone"})
        self.open_data("/app/")
        self.press("Recent changes")
        changes = [["deleted", "gone", ""], ["got a TTL", "lock", ""], ["created", "lock", "old app/lock"],
                   ["created", "gone/child", "old app/gone/child"], ["created", "gone", "old app/gone"], ["purged", "secret", ""]]
        self.wait_for_changes(*changes)
        self.check_viewports("folder-changes")
        self.assertEqual(["-old app/lock"], self.changed_lines(self.open_change(2)))
        self.wait_for_words(self.open_change(6), "were purged")
        self.assertNotIn("Revert the folder to before this", self.offered())
        self.browser.click(f"{self.open_change(1)} button:last-child")
        self.wait_for_changes(["deleted", "", ""], ["created", "", "old app/gone"])
        self.assertEqual(("app/gone", "app/gone"), (self.editor_title(), self.focused()))
        self.browser.run("history.back()")
        self.wait_for_changes(*changes)
        self.put("app/new", 1)
        self.press("Refresh")
        self.wait_for_changes(["created", "new", "1"], *changes)
        self.browser.click(".folder-changes .close")
        self.assertEqual(([], "#/data/app/"), (self.list_changes(), self.address()))
        self.go_to("none/?changes")
        self.wait_for_words(".folder-changes", "No changes are recorded.")
        self.assert_quiet_console()

    def test_older_changes_load_in_pages(self) -> None:
        self.propose(*({"op": "put", "key": "n", "value": i} for i in range(120)))
        self.open_data("/n?changes")
        self.press("Show older changes")
        self.put("n", "newer")
        self.press("Show older changes")
        self.wait_until_equal([str(i) for i in reversed(range(120))], lambda: [value for _, _, value in self.list_changes()])
        self.assertRegex(self.focused(), r"^changed +19\D")
        self.assertNotIn("Show older changes", self.offered())

    def test_unsafe_texts_stay_text_in_the_list_and_in_the_dialog(self) -> None:
        self.propose(*({"op": "put", "key": f"a/{text}", "value": text} for text in UNSAFE_TEXTS))
        self.open_data("/a/?changes")
        for position in range(1, len(UNSAFE_TEXTS) + 1):
            self.open_change(position)
        self.assertEqual(["created", UNSAFE_TEXTS[0], UNSAFE_TEXTS[0]], self.list_changes()[-1])
        self.press("Revert the folder")
        self.wait_for_dialog(f"delete {len(UNSAFE_TEXTS)} keys")
        self.assertIn(f"a/{UNSAFE_TEXTS[0]}", self.list_named_keys("Reverted keys"))
        self.assertFalse(self.is_in_page("\u202e"))
        self.assertIsNone(self.browser.run("return window.harmed ?? document.querySelector('main :is(img, script)')"))

    def test_large_values_are_shown_only_in_part(self) -> None:
        for word in "old", "new":
            self.put("big", "".join(f"{word} {i}\n" for i in range(20_000)))
        self.open_data("/big?changes")
        self.wait_for_words(".changes .diff", "The rest is not shown.")
        self.assertEqual(["KiB", "KiB"], [value.split()[-1] for _, _, value in self.list_changes()])
        self.assertLess(self.browser.run("return document.querySelector('.changes').textContent.length"), 50_000)

    def test_a_revert_of_a_folder_names_skipped_keys_and_reports_what_it_did(self) -> None:
        self.propose(*({"op": "put", "key": f"app/{i:03}", "value": i} for i in range(110)))
        before = self.read_all()
        self.propose({"op": "delete", "prefix": "app/"}, {"op": "put", "key": "app/wrong", "value": 1},
                     {"op": "set", "key": "app/lock", "value": 1, "ttl_ms": 600_000})
        self.open_data("/app/?changes")
        self.open_change(2)
        self.press("Revert the folder")
        self.wait_for_dialog("It will restore 110 keys and delete 1 key.")
        self.wait_for_dialog("neither brings back nor deletes a key with a TTL")
        self.assertEqual([*list(before)[:100], "and 11 more"], self.list_named_keys("Reverted keys"))
        self.assertEqual(["app/lock"], self.list_named_keys("Skipped keys"))
        self.check_viewports("revert")
        self.propose(*({"op": "put", "key": f"app/late{i}", "value": i} for i in range(20)))
        self.press("Revert 111 keys")
        self.wait_for_dialog("Nothing was reverted, because more keys have changed.")
        self.put("app/last", 1)
        self.press("Revert 131 keys")
        self.wait_for_dialog("delete 22 keys")
        self.browser.run(LOSE_NEXT_RESPONSE)
        self.press("Revert 132 keys")
        self.wait_for_dialog("may have been applied")
        self.press("Revert 132 keys")
        self.wait_for_dialog("Restored 110 keys and deleted 22 keys.")
        self.assertEqual(["app/lock"], self.list_named_keys("Skipped keys"))
        self.check_viewports("reverted")
        self.confirm("Close")
        self.assertEqual({**before, "app/lock": 1}, self.read_all())
        self.wait_until_equal("111 keys", lambda: self.browser.text("#data .count"))

    def test_the_retry_of_a_revert_shows_later_changes(self) -> None:
        self.put("app/a", 1)
        self.open_data("/?changes")
        self.open_change(1)
        self.press("Revert the folder")
        self.wait_for_dialog("delete 1 key")
        self.browser.run(LOSE_NEXT_WRITE)
        self.press("Revert 1 key")
        self.wait_for_dialog("may have been applied")
        self.put("app/b", 2)
        self.press("Revert 1 key")
        self.wait_for_dialog("Keys have changed, perhaps through the first attempt.")
        self.assertEqual({"app/a": 1, "app/b": 2}, self.read_all())

        self.browser.run(LOSE_NEXT_RESPONSE)
        self.press("Revert 2 keys")
        self.wait_for_dialog("may have been applied")
        self.propose({"op": "purge", "key": "app/a"})  # Any further dry run is rejected.
        self.press("Revert 2 keys")
        self.wait_for_dialog("Restored 0 keys and deleted 2 keys.")

    def test_a_revert_says_that_it_overwrites_a_key_with_a_ttl_and_is_not_blamed_on_another_client(self) -> None:
        self.propose({"op": "put", "key": "a", "value": "old"}, {"op": "set", "key": "a", "value": "new", "ttl_ms": 600_000})
        self.open_data()
        self.open_key("a")
        self.edit_text("draft")
        self.press("Changes", "Revert the key")
        self.wait_for_dialog("may overwrite it with an earlier value that never expires")
        self.confirm("Revert 1 key", "Close")
        stored = self.query({"op": "get", "key": "a", "meta": True})
        self.assertEqual(("old", False), (stored["value"], "expires_ms" in stored))
        self.wait_for_words("#data .notice", "This key has changed meanwhile.")
        self.press("Value", "Save", "Save")
        self.wait_for_dialog("Nothing was changed. This key has changed meanwhile.")

    def test_a_revert_removes_the_report_of_the_deletion(self) -> None:
        self.put("app/a", 1)
        self.open_data("/app/?changes")
        self.confirm("Delete folder", "Delete 1 key")
        self.wait_for_words("#data .result-words", "Deleted 1 key.")
        self.wait_for_changes(["deleted", "a", ""], ["created", "a", "1"])
        self.confirm("Revert the folder", "Revert 1 key", "Close")
        self.wait_for_names(["a"])
        self.wait_until_equal("", lambda: self.browser.text("#data .result-words"))

    def test_a_rejected_revert_shows_its_cause(self) -> None:
        self.put("app/a", 1)
        self.open_data("/app/a?changes")
        self.press("Revert the key")
        self.wait_for_dialog("delete 1 key")
        self.propose({"op": "purge", "key": "app/a"})
        since = self.query({"op": "history", "key": "app/a"})["since"]
        self.press("Revert 1 key")
        self.wait_for_words("dialog[open] [data-tone=bad]", str(since))
        self.confirm("Cancel")
        self.press("Revert the key")
        self.wait_for_words("dialog[open] [data-tone=bad]", str(since))
        self.assertFalse(self.is_visible("dialog[open] .primary"))
        self.assertEqual({"app/a": 1}, self.read_all())

    def test_nothing_is_offered_or_requested_before_the_upgrade(self) -> None:
        self.put("app/a", 1)
        script = self.browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=FAKE_LEVEL)
        self.addCleanup(self.browser.devtools, "Page.removeScriptToEvaluateOnNewDocument", **script)
        self.open_data("/app/a?changes")
        self.wait_until_equal("1", self.editor_text)
        self.assertEqual([], [label for label in self.offered() if "changes" in label.lower()])
        self.assertNotIn("revert", self.browser.text("#console-examples"))
        self.press("Delete folder")
        self.wait_for_dialog("This cannot be reverted.")
        self.confirm("Cancel")
        self.assertEqual([], [one for one in self.take_requests("/v1/query") if "history" in str(one) or "revertible" in str(one)])
        self.browser.run("window.level = 8")
        self.press("Changes")
        self.wait_for_changes(["created", "", "1"])
        self.assertIn("Recent changes", self.offered())
        self.assertIn("revert", self.browser.text("#console-examples"))
        self.assert_quiet_console()


class SmallHistory(ChangesCase):
    flags = ("--history-bytes", "65536")

    def test_a_deletion_says_beforehand_whether_it_can_be_reverted(self) -> None:
        self.propose(*({"op": "put", "key": f"app/{i}", "value": i} for i in range(20)),
                     {"op": "set", "key": "app/lock", "value": 1, "ttl_ms": 600_000})
        self.open_data("/app/?changes")
        self.press("Delete folder")
        self.wait_for_dialog("You can revert it")
        self.wait_for_dialog("1 key has a TTL, and would not come back.")
        self.put("app/0", "x" * 40_000)
        self.press("Delete 21 keys")
        self.wait_for_dialog("this cannot be reverted. The folder may be too large")
        self.assertEqual(21, len(self.read_all()))
        self.check_viewports("irreversible")
        self.confirm("Delete 21 keys")
        self.wait_until_equal([["prefix deleted", "app/", ""]], lambda: self.list_changes()[:1])
        self.wait_for_words(self.open_change(1), "cannot be reverted")
        self.assertNotIn("Revert the folder to before this", self.offered())
        self.assert_quiet_console()

    def test_a_revert_says_beforehand_if_it_may_be_final(self) -> None:
        self.put("app/a", 1)
        self.open_data("/app/?changes")
        self.press("Revert the folder")
        self.wait_for_dialog("delete 1 key")
        self.assertNotIn("may not be possible", self.browser.text("dialog[open]"))
        self.put("app/a", "x" * 55_000)  # It fits into the history, but takes over 3/4 of it.
        self.press("Revert 1 key")
        self.wait_for_dialog("It may not be possible to undo this revert")
        self.assertEqual(["app/a"], list(self.read_all()))
        self.press("Revert 1 key")
        self.wait_for_dialog("Restored 0 keys and deleted 1 key.")


class ChangesWithTokens(ChangesCase):
    token = ADMIN

    def setUp(self) -> None:
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "tokens"
        file.touch(0o600)
        file.write_text(TOKEN_FILE)
        self.flags = ("--token-file", str(file))
        super().setUp()
        for key in "billing/flag", "shared/flag", "other/flag":
            self.put_as(ADMIN, key, "right")
        self.index = self.put_as(BILLING, "billing/flag", "mistaken")

    def put_as(self, token: str, key: str, value: str) -> int:
        """Writes the key with that token. Returns the index of the write."""
        command = json.dumps({"op": "put", "key": key, "value": value}).encode()
        with urllib.request.urlopen(urllib.request.Request(f"{self.url}/v1/propose", command, bearer(token)), timeout=PATIENCE) as response:
            return json.load(response)["index"]

    def log_in(self, token: str, path: str) -> None:
        self.open_data(path)
        self.enter_token(token)

    def test_a_limited_token_reverts_its_own_prefix_only(self) -> None:
        self.log_in(BILLING, "")
        self.wait_for_names(["billing/", "shared/"])
        self.assertNotIn("Recent changes", self.offered())
        self.go_to("shared/?changes")
        self.wait_for_words(self.open_change(1), "right")
        self.assertNotIn("Revert the folder to before this", self.offered())
        self.go_to("other/flag?changes")
        self.wait_for_words("#data .notice", "This key is not in your prefixes.")
        self.assertNotIn("Changes", self.offered())
        self.go_to("billing/?changes")
        self.wait_for_words(".changes > :nth-child(1)", "by ann")
        self.wait_for_words(".changes > :nth-child(2)", "by root")
        self.press("Revert the folder", "Revert 1 key", "Close", "Delete folder")
        self.wait_for_dialog("You can revert it")
        self.assertEqual({"right"}, set(self.read_all().values()))
        self.assertEqual([], [entry for entry in self.browser.take_log("browser") if re.search("/v1/(query|propose).* 403 ", entry["message"])])

    def test_a_reader_cannot_revert_and_nothing_stays_after_the_logout(self) -> None:
        for path in "/billing/flag?changes", "/?changes":
            with self.subTest(path):
                self.log_in(AUDITOR, path)
                self.wait_for_words(self.open_change(1), "mistaken")
                self.assertEqual([], [label for label in self.offered() if label.startswith("Revert")])
                self.browser.click("#token-change")
                self.browser.click("#token-forget")
                self.wait_for_state("token")
                page = self.browser.run("return document.body.textContent")
                self.assertEqual([], [text for text in ("mistaken", "by ann", "billing/") if text in page])

    def test_the_dialog_closes_when_the_login_ends(self) -> None:
        self.log_in(BILLING, "/billing/?changes")
        self.press("Revert the folder")
        self.wait_for_dialog("billing/flag")
        self.browser.run("document.getElementById('token-forget').click()")
        self.wait_for_state("token")
        self.assertNotIn("billing/flag", self.browser.run("return document.body.textContent"))

    def test_a_log_entry_shows_the_author_of_its_stamp(self) -> None:
        self.open_page(self.url, place="#/")
        self.enter_token(ADMIN)
        self.wait_for_words("#token-change", "(admin)")
        self.wait_until_equal(str(self.index), lambda: self.browser.run("return document.getElementById('lanes-slider').ariaValueMax"))
        self.browser.run("document.getElementById('lanes-slider').focus()")
        self.browser.press("\ue010")
        self.wait_for_words("#entry-facts", "(by ann, ")


CASES = [Changes, SmallHistory, ChangesWithTokens]

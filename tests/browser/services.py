"""Tests of the page with a service: its keys in the Data tab, and its refusals in the Console."""

import json
import pathlib
import tempfile
import time

import effects_service
from access import TOKENS
from data import DataCase
from key_service import ARGUMENT
from webdriver import PATIENCE, wait_for

BUTTONS = "return [...document.querySelectorAll('#data-view button')].filter((one) => one.checkVisibility()).map((one) => one.name)"

# Collects the idempotency keys that the page sends in `sentKeys`.
COLLECT_KEYS = """
const real = fetch;
window.sentKeys = new Set();
window.fetch = (path, how) => {
    const key = how?.headers?.["Idempotency-Key"];
    if (key) sentKeys.add(key);
    return real(path, how);
};
"""


class Services(DataCase):
    machine = ARGUMENT
    token = TOKENS["admin"]

    def setUp(self) -> None:
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "tokens"
        file.touch(0o600)
        file.write_text("".join(f"{role} {token}\n" for role, token in TOKENS.items()))
        self.flags = ("--token-file", str(file))
        super().setUp()
        self.run_command(op="put", key="seats/12A", value={"guest": "Zoë"}, seconds=900)

    def run_command(self, **command: object) -> None:
        self.cluster.ask(1, "/v1/propose", json.dumps(command).encode())

    def log_in(self, role: str, place: str = "#/data") -> None:
        self.open_page(self.url, place=place)
        self.wait_for_state("token")
        self.browser.type_into("#token", TOKENS[role])
        self.browser.click("#token-form button.primary")
        self.wait_for_words("#token-change", f"({role})")

    def assert_live_query_runs_a_handler(self) -> None:
        self.press("Live query")
        self.edit_text('{"op":"get","key":"seats/12A"}')
        self.browser.run("document.querySelector('#data-view form').requestSubmit()")
        self.wait_until_equal("true", lambda: self.browser.text("#data .rows"))

    def test_admin_reads_keys_live_and_cannot_edit_them(self) -> None:
        self.run_command(op="fill", first=0, end=250, value="v")
        self.log_in("admin")
        self.wait_for_cells([["k/", "250 keys"], ["seats/", "1 key"]])
        self.click_link("k/")
        self.scroll_down_to("0000249")
        self.set_field("search", "123")
        self.wait_for_names(["0000123"])
        self.open_key("seats/12A")
        self.assertEqual({"guest": "Zoë"}, json.loads(self.editor_text()))
        self.run_command(op="put", key="seats/12A", value={"guest": "Ada"}, seconds=900)
        self.wait_until_equal({"guest": "Ada"}, lambda: json.loads(self.editor_text()))
        self.assertTrue(self.browser.run("return document.querySelector('#data textarea').readOnly"))
        self.assertEqual({"export"}, {"export", "new", "import", "remove", "save"} & set(self.browser.run(BUTTONS)))
        self.keep_picture("service-keys")
        self.assert_live_query_runs_a_handler()

    def test_writer_learns_why_the_keys_are_hidden(self) -> None:
        self.log_in("write", "#/data/seats/12A")
        self.wait_for_words("#data-view", "need the role admin")
        self.keep_picture("service-keys-barred")
        self.assert_live_query_runs_a_handler()

    def test_console_shows_code_and_data_of_a_refusal(self) -> None:
        self.log_in("write", "#/console")
        self.wait_for_words("#console-form", "refuse")
        self.browser.run(COLLECT_KEYS)
        self.send("propose", '{"op":"refuse"}')
        self.wait_for_words("#console .result", 'Code: "taken". Data: {"by":"<b>Ada</b>","ticket":12345678901234567890}.')
        self.keep_picture("service-refusal")
        wait_for(lambda: self.send("propose", '{"op":"refuse"}') and self.browser.run("return sentKeys.size") > 1, PATIENCE,
                 "a new idempotency key, since the old one would repeat the refusal")


class Timers(DataCase):
    machine = effects_service.ARGUMENT

    def test_list_key_and_export_show_when_a_timer_is_due(self) -> None:
        times = {"close": round(time.time() + 84.5 * 3600) * 1000, "overdue": 0}
        self.propose({"put": dict.fromkeys([*times, "plain"], {"op": "close", "lot": 7}), "schedule": times})
        self.open_data()
        self.wait_until_equal(["3 d 12 h", "due", ""], lambda: [row[3] for row in self.cells()])
        self.assertEqual([*times.values(), None], [json.loads(line).get("at_ms") for line in self.export(3)])
        self.open_key("close")
        self.wait_for_words("#data .editor", self.browser.run("return new Date(arguments[0]).toLocaleString()", times["close"]))
        self.wait_for_words("#data .editor", "3 d 12 h")
        self.check_viewports("timer")

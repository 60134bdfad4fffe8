"""Tests that the driver's click reaches an element that moves, as those of a live page do, and no other element."""

from page_case import PageCase
from webdriver import PageError

# Two buttons that swap places at each of the first `count` events of a type.
SWAP_BUTTONS = """
let [type, count] = arguments;
document.body.innerHTML = '<button id="target">target</button><button id="other">other</button>';
window.clicked = [];
for (const button of document.body.children) {
    button.style.display = "block";
    button.addEventListener("click", () => window.clicked.push(button.id));
}
document.body.style.display = "grid";
addEventListener(type, () => {
    if (count-- > 0) document.getElementById("target").style.order ^= 1;
}, true);
"""


class Clicks(PageCase):
    def show_buttons(self, event, swaps):
        self.browser.go("about:blank")
        self.browser.run(SWAP_BUTTONS, event, swaps)

    def test_an_element_that_moves_before_or_during_the_click_is_clicked_once(self):
        for event in ("mousemove", "mousedown"):
            with self.subTest(event):
                self.show_buttons(event, 1)
                self.browser.click("#target")
                self.assertEqual(["target"], self.browser.run("return window.clicked"))

    def test_an_element_that_always_moves_is_an_error(self):
        self.show_buttons("mousedown", 1000)
        with self.assertRaisesRegex(PageError, "clicks missed #target: it moved"):
            self.browser.click("#target")
        self.assertEqual([], self.browser.run("return window.clicked"))

    def test_a_covered_element_is_an_error(self):
        self.show_buttons("mousedown", 0)
        self.browser.run("Object.assign(document.getElementById('other').style, { position: 'fixed', width: '100%', height: '100%' })")
        with self.assertRaisesRegex(PageError, "clicks missed #target: element click intercepted"):
            self.browser.click("#target")

"""Tests that the elements of the cluster's ring diagram do not overlap, for different numbers and roles of nodes."""

from page_case import PageCase

# Draws rings of `size` nodes, rotating the roles through all positions. Returns the elements that overlap or leave the drawing.
FIND_OVERLAPS = """
const [size, name, done] = arguments;
Promise.all(["ring.js", "names.js"].map((file) => import(`${location.origin}/${file}`))).then(([{ drawRing }, { learnNames }]) => {
    const url = (id) => `http://node${id}:8001`, found = new Set();
    const voters = Array.from({ length: size }, (_, at) => ({ id: at + 1, url: url(at + 1) }));
    const kinds = ["leader", "follower", "", "learner", "follower", "pre_candidate", "", "", "follower"];
    for (let turn = 0; turn < size; turn += 1) {
        const nodes = voters.map(({ id }) => {
            const role = kinds[(id + turn) % size];
            const configuration = { index: 1, voters, learners: [], outgoing: [] };
            const status = role && { role, term: 3, commit_index: 9, peers: [], configuration };
            return { id, url: url(id), reachable: Boolean(role), status: status || null };
        });
        learnNames(nodes, name ? Object.fromEntries(nodes.map(({ id }) => [id, `${name}-${id}`])) : {});
        drawRing({ leader: 1, term: 3, nodes });
        const ring = document.getElementById("ring"), all = ring.getBoundingClientRect();
        const boxes = [...ring.querySelectorAll(".word, .node")].map((one) => [one.textContent || "a node", one.getBoundingClientRect()]);
        for (const [at, [words, a]] of boxes.entries()) {
            if (a.left < all.left || a.right > all.right || a.top < all.top - 1 || a.bottom > all.bottom + 1)
                found.add(`${words} leaves the drawing`);
            for (const [others, b] of boxes.slice(at + 1))
                if (Math.min(a.right, b.right) - Math.max(a.left, b.left) > 2 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 4)
                    found.add(`${words}, ${others}`);
        }
    }
    done([...found]);
}, (error) => done([String(error)]));
"""


class Ring(PageCase):
    def test_nodes_and_labels_do_not_overlap_with_up_to_nine_nodes(self):
        self.open_page(place="#/")
        for size in range(2, 10):
            for name in ("", "etcd-production-europe"):
                with self.subTest(size, name=name):
                    self.assertEqual([], self.browser.run_async(FIND_OVERLAPS, size, name))
        self.change_view(1024, 900, False)
        self.assertEqual([], self.browser.run_async(FIND_OVERLAPS, 9, ""))

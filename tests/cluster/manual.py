"""Runs the manual's examples. An example is a curl command in an `sh` block, followed by its output as comments."""

import os
import pathlib
import re
import subprocess

from harness import ROOT, Node, wait_for

RECIPES = pathlib.Path(ROOT, "api/examples/recipes")  # The whole programs to which the pages link.
OUTPUT_LINE = re.compile(r"# ([\[{\d\"].*|[a-z]\S*)$")
# The machines, folders and bundles that these two releases have set up must keep working.
BEFORE_BUNDLES = "243c962a"  # 1.0.0, the last release whose guides set machines up by hand.
FIRST_WITH_BUNDLES = "bfa8963b"  # 1.1.0
PREVIOUS_RELEASE = pathlib.Path(ROOT, "tests/cluster/upgrade/previous").read_text(encoding="utf-8").splitlines()[-1].split()[0]


def has_commit(commit):
    return subprocess.run(f"git cat-file -e {commit}", shell=True, cwd=ROOT, capture_output=True, check=False).returncode == 0


def page(name, heading=None, commit=None):
    """Returns the text of a page, or of its section with that heading. Removes the indentation of code blocks in lists."""
    if commit is None:
        with open(os.path.join(ROOT, name), encoding="utf-8") as file:
            text = file.read()
    else:
        text = subprocess.run(["git", "show", f"{commit}:{name}"], cwd=ROOT, capture_output=True, encoding="utf-8", check=True).stdout
    text = re.sub(r"^   ```.*?^   ```$", lambda block: re.sub("^   ", "", block[0], flags=re.MULTILINE), text, flags=re.MULTILINE | re.DOTALL)
    if heading is None:
        return text
    return re.search(rf"^## {re.escape(heading)}\n(.*?)(?=^## |\Z)", text, re.MULTILINE | re.DOTALL)[1]


def find_block(text, word):
    """Returns the one `sh` block of the text that contains the word."""
    block, = (block for block in re.findall(r"^```sh\n(.*?)^```$", text, re.MULTILINE | re.DOTALL) if word in block)
    return block


def list_shown_lines(block):
    """Returns the output that a block shows in comments."""
    return re.findall(r"^# (.*)", block, re.MULTILINE)


def wait_for_lines(run, shown):
    """Calls `run` until it returns the shown lines, apart from the values that differ between runs."""
    def normalize(lines):
        return [re.sub(r"^\S*/|(?<=complete: )\d+|(?<=index )\d+|(?<=cluster )[0-9a-f]+\b", "N", mask_varying(line)) for line in lines]

    def matches():
        printed = run()
        if normalize(printed) != normalize(shown):
            raise ValueError(printed)  # wait_for reports the last one.
        return True
    assert shown
    wait_for(matches, f"the output is {shown}")


def memory_mib():
    """Returns the memory table of docs/limits.md as {consumer: maximum MiB with default options}."""
    return {row: int(mib) for row, mib in re.findall(r"^\| ([^|]+) \|[^|]*\| ([\d,]+) MiB \|$", page("docs/limits.md", "Memory"), re.MULTILINE)}


def examples(text):
    """Returns [(command, [output line])] for the examples that show their output."""
    found = []
    for block in re.findall(r"^```sh\n(.*?)^```$", text, re.MULTILINE | re.DOTALL):
        command, continued = "", False
        for line in block.splitlines():
            output = OUTPUT_LINE.match(line)
            if output and "curl" in command:
                if not found or found[-1][0] != command:
                    found.append((command, []))
                found[-1][1].append(output[1])
            else:
                command = command + "\n" + line if continued else line
                continued = line.endswith(("\\", "|")) or command.count("'") % 2 == 1 or (command.startswith("for ") and line != "done")
    return found


def pattern(line):
    """Returns a regular expression for an output line. Indexes, terms, sessions and times match any number; "..." matches any string."""
    masked = re.sub(r'"(index|term|session|modified|expires_ms|now_ms|utc_ms|since|since_ms)":\d+', r'"\1":N', line)
    exact = re.escape(masked).replace(r'"\.\.\."', r'"(?:[^"\\]|\\.)*"')
    return re.sub(r':N(?=[,}\\])', r":\\d+", exact) + "$"


def replace_ports(command: str, nodes: list[Node]) -> str:
    """Returns the command with the nodes' ports in place of 8001, 8002, ..., in URLs and in the list of a loop."""
    for number, node in enumerate(nodes, 1):
        command = re.sub(rf"(?<=:)800{number}(?=/)|(?<= )800{number}(?=[ ;])", str(node.port), command)
    return command


def check(test, text, nodes, min_count):
    """Runs the examples in order, with these nodes replacing ports 8001, 8002, ... Asserts that there are at least `min_count`.
    If a command uses a "modified" value, an ETag, an index or a session from an earlier output, substitutes the value from this run."""
    cases = examples(text)
    modified = {}
    test.assertGreaterEqual(len(cases), min_count)
    for command, lines in cases:
        command = replace_ports(command, nodes)
        command = re.sub(r'"(modified|before)":(\d+)', lambda shown: f'"{shown[1]}":{modified[shown[2]]}', command)
        command = re.sub(r'If-Match: "(\d+)"', lambda shown: f'If-Match: "{modified[shown[1]]}"', command)
        command = re.sub(r"(session|min_index)=(\d+)", lambda shown: f"{shown[1]}={modified.get(shown[2], shown[2])}", command)
        result = subprocess.run(["sh", "-c", command.replace("curl", "curl -sS")], capture_output=True, text=True, timeout=30, check=False)
        test.assertEqual((result.returncode, result.stderr), (0, ""), command)
        printed = result.stdout.splitlines()
        test.assertEqual(len(printed), len(lines), command)
        for line, actual in zip(lines, printed):
            test.assertRegex(actual, "^" + pattern(line), command)
            number = r'"index":(\d+)' if "-X PUT" in command else r'"(?:modified|session)":(\d+)'
            modified.update(zip(re.findall(number, line), re.findall(number, actual)))


def mask_varying(line):
    """Masks the values that differ between runs: indexes, terms, sizes, times, the version, and which node leads."""
    line = re.sub(r"(leader|follower) .* (?=http)", "running ", line)
    return " ".join(re.sub(r'("index":|"term":|node |term |snapshot: )\d+', r"\1N", line).split())

"""The examples of the manual: in blocks of `sh`, a curl command and behind it, as comments, what it prints."""

import os
import re
import subprocess

from harness import ROOT

ANSWER = re.compile(r"# ([\[{\d\"].*|null)$")


def page(name, heading=None):
    """The text of a page, or of its section below that heading. Code in a step of a list is moved to the left margin."""
    with open(os.path.join(ROOT, name), encoding="utf-8") as file:
        text = file.read()
    text = re.sub(r"^   ```.*?^   ```$", lambda block: re.sub("^   ", "", block[0], flags=re.MULTILINE), text, flags=re.MULTILINE | re.DOTALL)
    if heading is None:
        return text
    return re.search(rf"^## {re.escape(heading)}\n(.*?)(?=^## |\Z)", text, re.MULTILINE | re.DOTALL)[1]


def memory_mib():
    """{what: most MiB it takes by default}, of the table in docs/limits.md."""
    return {what: int(mib) for what, mib in re.findall(r"^\| ([^|]+) \|[^|]*\| ([\d,]+) MiB \|$", page("docs/limits.md", "Memory"), re.MULTILINE)}


def examples(text):
    """Returns [(command, [line it prints])] for the examples that show their output."""
    found = []
    for block in re.findall(r"^```sh\n(.*?)^```$", text, re.MULTILINE | re.DOTALL):
        command, begun = "", False
        for line in block.splitlines():
            answer = ANSWER.match(line)
            if answer and "curl" in command:
                if not found or found[-1][0] != command:
                    found.append((command, []))
                found[-1][1].append(answer[1])
            else:
                command = command + "\n" + line if begun else line
                begun = line.endswith(("\\", "|")) or command.count("'") % 2 == 1
    return found


def pattern(line):
    """Indexes, terms, session numbers and times depend on what happened before; "..." is any text."""
    exact = re.escape(re.sub(r'"(index|term|session|modified|expires_ms|now_ms)":\d+', r'"\1":N', line)).replace(r'"\.\.\."', r'"(?:[^"\\]|\\.)*"')
    return re.sub(r':N(?=[,}\\])', r":\\d+", exact) + "$"


def check(test, text, nodes, least):
    """Runs the examples in order, against these nodes in the place of those on ports 8001, 8002, ... A command that names what an earlier one
    printed as "modified" gets what it printed here."""
    told = examples(text)
    modified = {}
    test.assertGreaterEqual(len(told), least)
    for command, lines in told:
        for number, node in enumerate(nodes, 1):
            command = command.replace(f":800{number}/", f":{node.port}/")
        command = re.sub(r'"modified":(\d+)', lambda shown: f'"modified":{modified[shown[1]]}', command)
        said = subprocess.run(["sh", "-c", command.replace("curl", "curl -sS")], capture_output=True, text=True, timeout=30, check=False)
        test.assertEqual((said.returncode, said.stderr), (0, ""), command)
        printed = said.stdout.splitlines()
        test.assertEqual(len(printed), len(lines), command)
        for line, got in zip(lines, printed):
            test.assertRegex(got, "^" + pattern(line), command)
            modified.update(zip(re.findall(r'"modified":(\d+)', line), re.findall(r'"modified":(\d+)', got)))

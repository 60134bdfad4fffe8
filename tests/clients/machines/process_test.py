"""Versions, output, signals and failures of programs that use the libraries."""

import itertools
import json
import os
import signal
import subprocess

from harness import DEADLINE, wait_for
from support import ENVIRONMENT, JAVASCRIPT, PYTHON, MachineTest, Pipe, edit, script

INCREMENT = {"op": "increment"}
ASYNC_PROGRAMS = {
    PYTHON: 'from raftd.machine import Machine\n@Machine("m").command\nasync def wait(state): pass\n',
    JAVASCRIPT: 'import { Machine } from "raftd-client/machine";\nnew Machine("m").command("wait", async () => {});\n',
}
# These lines change the helper's file after it was loaded, as an editor might while the program starts.
SELF_EDITS = {
    PYTHON: 'import pathlib\npathlib.Path(__file__).write_text("STEP = 5")\n',
    JAVASCRIPT: 'import fs from "node:fs";\nfs.writeFileSync(new URL(import.meta.url), "export const STEP = 5;");\n',
}


class ProcessTests:
    def get_version(self, **environment: str) -> str:
        return self.open_pipe(**environment)[1]["machine_version"]

    def run_by_hand(self, program: str, stdin: int) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.get_command(program), stdin=stdin, env=os.environ | ENVIRONMENT,
                              capture_output=True, text=True, timeout=DEADLINE, check=False)

    def test_the_version_depends_on_the_imported_sources_alone(self) -> None:
        first = self.get_version()
        self.folder = self.copy_programs()
        self.get_path("unused").write_text("1\n")
        self.assertEqual(self.get_version(), first)
        edit(self.get_path("helper"), "STEP = 1", "STEP = 5")
        second = self.get_version()
        edit(self.get_path("probe"), "counter", "total")
        self.assertEqual(len({first, second, self.get_version()}), 3)
        self.assertEqual(self.get_version(PROBE_VERSION="2.1"), "2.1")

    def test_the_version_ignores_line_endings_and_a_byte_order_mark(self) -> None:
        version = self.get_version()
        for path in map(self.get_path, ("probe", "helper")):
            path.write_text(path.read_text(), encoding="utf-8-sig", newline="\r\n")
        self.assertEqual(self.get_version(), version)

    def test_the_node_points_out_a_missing_run(self) -> None:
        edit(self.get_path("probe"), "probe.run()", "probe.run")
        node = self.make_cluster(1).nodes[0].start()
        self.assertNotEqual(node.process.wait(DEADLINE), 0)
        self.assertIn("its main file must call run()", node.log())

    def test_the_version_is_that_of_the_loaded_code(self) -> None:
        helper = self.get_path("helper")
        helper.write_text(helper.read_text() + SELF_EDITS[self.language])
        pipe, hello = self.open_pipe()
        has_new_version = hello["machine_version"] == self.get_version()
        self.assertEqual(pipe.apply(INCREMENT)["result"], 5 if has_new_version else 1)

    def test_an_edit_does_not_change_the_past(self) -> None:
        cluster = self.make_cluster(3).start()
        self.assertEqual([self.get_result(node.propose(INCREMENT)) for node in cluster.nodes], [1, 2, 3])
        edit(self.get_path("helper"), "STEP = 1", "STEP = 5")
        self.assertEqual([node.stop() for node in cluster.nodes], [0, 0, 0])
        cluster.start()
        self.assertEqual([self.get_result(node.propose(INCREMENT)) for node in cluster.nodes], [8, 13, 18])

    def test_a_second_process_with_edited_code_does_not_change_the_past(self) -> None:
        cluster = self.make_cluster(3).start()
        leader, follower = cluster.leader(), cluster.followers()[0]
        self.assertEqual(self.get_result(leader.propose(INCREMENT)), 1)
        cluster.wait_equal()
        version = follower.status()["machine_version"]
        [pid] = self.get_result(follower.query(script(["pid"]), "?consistency=stale"))
        edit(self.get_path("helper"), "STEP = 1", "STEP = 5")
        os.kill(pid, signal.SIGKILL)
        self.write(leader, ["set", "later", 1])
        wait_for(lambda: follower.status()["machine_version"] != version, "the follower has another version")
        wait_for(lambda: follower.query({"op": "get", "key": "later"}, "?consistency=stale").json()["result"], "the follower catches up")
        self.assertEqual(self.get_result(follower.query({"op": "get", "key": "counter"}, "?consistency=stale")), 1)

    def test_the_program_outlives_signals_until_the_last_snapshot(self) -> None:
        node = self.start_node()
        self.get_result(node.propose(INCREMENT))
        [pid] = self.read(node, ["pid"])
        edit(self.get_path("helper"), "STEP = 1", "STEP = 5")
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            os.kill(pid, number)
        self.assertEqual(self.read(node, ["pid"]), [pid])
        self.assertEqual(node.stop(), 0)
        node.start().wait_ready()
        self.assertEqual(self.get_result(node.propose(INCREMENT)), 6)

    def test_a_write_that_differs_on_one_node_is_repaired(self) -> None:
        cluster = self.make_cluster(3)
        for node, color in zip(cluster.nodes, ("red", "red", "blue")):
            node.environment["COLOR"] = color
        first, _, odd = cluster.start().nodes
        self.assertEqual(self.write(first, ["set_from_environment", "color", "COLOR"]), [None])

        def is_repaired() -> bool:
            first.propose(INCREMENT)  # Nodes compare their states as the log grows.
            return odd.query({"op": "get", "key": "color"}, "?consistency=stale").json()["result"] == "red"
        wait_for(is_repaired, "the third node has the majority's value")

    def test_all_nodes_agree_on_a_batch(self) -> None:
        cluster = self.make_cluster(3).start()
        unique = ["unique", list("abcdefghijklmnopqrstuvwxyz")]
        batch = [INCREMENT, script(["set", "counter", 0], ["fail", "halfway"]), script(["stamp"], unique)] * 200
        response = cluster.leader().ask("POST", "/v1/propose", "\n".join(map(json.dumps, batch)), {"Content-Type": "application/x-ndjson"})
        self.assertEqual([json.loads(line)["result"] for line in response.body.splitlines()[::3]], list(range(1, 201)))
        cluster.wait_equal()
        self.assertEqual(len({str(node.status()["state_hash"]) for node in cluster.nodes}), 1)
        self.assertEqual(len({str(self.get_result(node.query(script(unique), "?consistency=stale"))) for node in cluster.nodes}), 1)

    def test_output_goes_to_the_log(self) -> None:
        node = self.start_node()
        self.write(node, ["print", "from a handler \ud800"])
        self.assertIn("probe: imported\n", node.log())
        self.assertIn("from a handler", node.log())

    def test_the_status_has_the_operations_for_the_console(self) -> None:
        operations = self.start_node().status()["accepts"]["operations"]
        self.assertCountEqual(map(list, operations["commands"]), [["op"], ["op", "key", "value"], ["op", "steps"]])
        self.assertCountEqual([example["op"] for example in operations["queries"]], ["get", "script"])

    def test_lack_of_memory_ends_the_program(self) -> None:
        pipe, _ = self.open_pipe()
        self.assertIsNone(pipe.apply(script(["exhaust_memory"])))
        self.assertNotEqual(pipe.process.wait(DEADLINE), 0)

    def test_the_program_ends_with_its_input(self) -> None:
        self.assertEqual(self.run_by_hand("probe", subprocess.DEVNULL).returncode, 0)

    def test_an_async_handler_is_rejected_at_the_start(self) -> None:
        self.get_path("waits").write_text(ASYNC_PROGRAMS[self.language])
        result = self.run_by_hand("waits", subprocess.DEVNULL)
        self.assertEqual(result.returncode, 1)
        self.assertRegex(result.stderr, "TypeError: .*async")

    def test_in_a_terminal_the_program_prints_how_to_run_it(self) -> None:
        controller, terminal = os.openpty()
        self.addCleanup(os.close, controller)
        self.addCleanup(os.close, terminal)
        result = self.run_by_hand("probe", terminal)
        self.assertEqual(result.returncode, 2)
        self.assertRegex(result.stderr, f"raftd --machine 'exec:.*probe{self.language.suffix}'")


class PythonTest(ProcessTests, MachineTest):
    language = PYTHON

    def test_the_version_covers_optimization_and_a_handler_loaded_by_its_path(self) -> None:
        plugin = self.get_path("plugin")
        plugin.write_text("def extra(state): return 1")
        edit(self.get_path("probe"), "probe.run()", f"""from importlib import util
    spec = util.spec_from_file_location("plugin", "{plugin}")
    plugin = util.module_from_spec(spec)
    spec.loader.exec_module(plugin)
    probe.command(plugin.extra)
    probe.run()""")
        first = self.get_version()
        edit(plugin, "1", "2")
        self.assertEqual(len({first, self.get_version(), self.get_version(PYTHONOPTIMIZE="1")}), 3)

    def test_stale_bytecode_is_not_used(self) -> None:
        helper = self.get_path("helper")
        subprocess.run([self.language.interpreter, "-m", "compileall", "-q", "--invalidation-mode", "timestamp", helper], check=True)
        times = helper.stat()
        edit(helper, "STEP = 1", "STEP = 5")
        os.utime(helper, ns=(times.st_atime_ns, times.st_mtime_ns))
        self.assertEqual(self.open_pipe()[0].apply(INCREMENT)["result"], 5)

    def test_a_handler_may_import_the_standard_library_but_no_new_source(self) -> None:
        self.get_path("late").write_text("")
        edit(self.get_path("probe"), "print(text)", "__import__(text).__name__")
        pipe, _ = self.open_pipe()
        self.assertEqual(pipe.apply(script(["print", "decimal"]))["result"], ["decimal"])
        self.assertRegex(pipe.apply(script(["print", "late"]))["refused"], "^ImportError in script")

    def test_only_errors_of_the_host_end_the_program(self) -> None:
        edit(self.get_path("probe"), "TypeError(text)", "eval(text)")
        pipe, _ = self.open_pipe()
        for error in ("SystemExit", "PermissionError", "StopIteration"):
            self.assertRegex(pipe.apply(script(["fail", f"{error}('mine')"]))["refused"], f"^{error} in fail")
        for code in ("__import__('datetime').datetime.fromtimestamp(1e18)", "OSError(22, 'Invalid argument')"):
            self.assertRegex(pipe.apply(script(["fail", code]))["refused"], "^OSError in fail")
        self.assertIsNone(pipe.apply(script(["fail", "OSError(24, 'Too many open files')"])))


class JavaScriptTest(ProcessTests, MachineTest):
    language = JAVASCRIPT

    def test_the_version_covers_commonjs_and_json_but_no_dependency(self) -> None:
        files = {"rules.cjs": 'require("./rates.json"); require("other"); 1', "rates.json": "1", "node_modules/other.js": "1"}
        for name, text in files.items():
            (self.folder / name).write_text(text)
        edit(self.get_path("helper"), "export", 'import "./rules.cjs";\nexport')
        versions = [self.get_version()]
        for name in files:
            edit(self.folder / name, "1", "2")
            versions.append(self.get_version())
        self.assertEqual((len(set(versions)), versions[-1]), (3, versions[-2]))

    def test_swapping_files_of_the_same_name_changes_the_version(self) -> None:
        edit(self.get_path("helper"), "export", 'import "./x/index.mjs";\nimport "./y/index.mjs";\nexport')
        versions = set()
        for folders in ("xy", "yx"):
            for number, folder in enumerate(folders):
                (self.folder / folder).mkdir(exist_ok=True)
                self.get_path(f"{folder}/index").write_text(f"export default {number};")
            versions.add(self.get_version())
        self.assertEqual(len(versions), 2)

    def test_a_handler_can_change_its_own_objects_but_no_built_in_ones(self) -> None:
        edit(self.get_path("probe"), "  fill,", "  nest: (state, o, user, field) => ((o[user] ??= {})[field] = 1, console.log(o), o),")
        pipe, _ = self.open_pipe()
        for field in ("syscall", "toString", "constructor"):
            for value, user in itertools.product(({}, [], "text", 1), ("__proto__", "constructor", "toString")):
                self.assertRegex(pipe.apply(script(["nest", value, user, field]))["refused"], "^TypeError in nest")
            self.assertEqual(pipe.apply(script(["nest", {}, "ann", field]))["result"], [{"ann": {field: 1}}])
        self.assertIn("{ syscall: 1 }", (self.folder / "log").read_text())

    def test_garbage_collection_does_not_change_the_version(self) -> None:
        edit(self.get_path("probe"), "probe.run()", 'await new Promise(setImmediate);\nglobalThis.gc?.();\nprobe.run()')
        pipe = Pipe(["node", "--expose-gc", "--stress-flush-code", str(self.get_path("probe"))], self.folder / "log", {})
        self.addCleanup(pipe.close)
        self.assertEqual(pipe.call("hello")["machine_version"], self.get_version())

    def test_an_installed_program_behind_a_link_has_the_same_version_and_refusals(self) -> None:
        pipe, hello = self.open_pipe()
        package = self.folder / "node_modules/@my/probe (ü)"
        package.mkdir(parents=True)
        for path in map(self.get_path, ("probe", "helper")):
            path.symlink_to(path.rename(package / path.name))
        installed, installed_hello = self.open_pipe()
        self.assertEqual(installed_hello, hello)
        self.assertEqual(installed.apply(script(["fail", "no"])), pipe.apply(script(["fail", "no"])))

    def test_a_test_can_import_the_program(self) -> None:
        self.get_path("test").write_text('import "./probe.mjs";\nconsole.log("tested");\n')
        self.assertEqual(self.run_by_hand("test", subprocess.DEVNULL).stdout, "probe: imported\ntested\n")

    def test_only_errors_of_the_host_end_the_program(self) -> None:
        edit(self.get_path("probe"), "new TypeError(text)", "eval(text)")
        pipe, _ = self.open_pipe()
        for thrown in ("null", "'text'", "Object.create(null)"):
            self.assertEqual(pipe.apply(script(["fail", thrown])), {"refused": "exception in script"})
        self.assertEqual(pipe.apply(script(["recurse"])), {"refused": "RangeError in script"})
        self.assertIsNone(pipe.apply(script(["fail", "process.chdir('missing directory')"])))
